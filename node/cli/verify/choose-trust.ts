/** Chooses the trust file with which a command verifies what a node sends. */

import { hex } from '../../../protocol/bytes.ts';
import { isDevGenesis, parseTrust, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { isThisMachine } from '../../base/loopback.ts';
import type { Client } from '../../client/http/http.ts';
import type { Context } from '../frame/command.ts';
import { readTrust } from './read-proof.ts';

/**
 * Loads the user's trust file, or else the node's own. `note` reports which one is used, except on a
 * development network, for which there is no better trust file.
 */
export async function chosenTrust(
  client: Client,
  name: string | undefined,
  context: Context,
  note: (note: string) => void = context.output.note,
): Promise<Trust> {
  const { signal } = context;
  if (name !== undefined) {
    const trust = (await readTrust(name, context))!;
    if (name !== 'dev') note(`verifying with the trust file ${context.resolvePath(name)}`);
    return trust;
  }
  const trust = parseTrust(await client.trust({ signal }));
  // A remote node must not silence the note by claiming that its network is for development.
  if (isDevelopment(trust) && isThisMachine(new URL(client.url).hostname)) return trust;
  note(
    `verifying with the node's own trust file, network ${hex(trust.network).slice(0, 12)}: ` +
      'for an independent check, pass your own with --trust',
  );
  return trust;
}

/** The value of `--trust` with which the user can repeat the audit. */
export function trustWord(trust: Trust, name: string | undefined): string {
  if (name !== undefined) return name;
  return isDevelopment(trust) ? 'dev' : 'TRUST.json';
}

const isDevelopment = (trust: Trust): boolean => trust.kind === 'dev' || isDevGenesis(trust);
