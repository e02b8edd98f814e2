/** How the page and its workers reach the node. */
import { type Client, createClient } from '../../node/client/http/http.ts';

/** `trust` is the text of the reader's own trust file. Without it, the node's is used. */
export type NodeAccess = {
  readonly url: string;
  readonly token: string | null;
  readonly trust: string | null;
};

export function clientOf({ url, token }: NodeAccess): Client {
  // Over plain HTTP, the form takes a token only after the reader has declared the network private.
  // The explorer must also show a network that has halted, so it marks old answers instead.
  return createClient({ maxAgeMs: Infinity, url, token: token ?? undefined, allowHttpToken: true });
}
