/** Asks a node which blobs it lacks, and about object stores. */
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { askedCountMax, type StoreFailureView } from '../../api-schema/store-views.ts';
import { plainText } from '../../base/text.ts';
import { call, checkedId } from './json-request.ts';
import type { Asking, Transport } from './transport.ts';

export type StoreEndpoints = {
  /** Returns the blobs that the node lacks. The node retains the others like fresh uploads. */
  readonly lacking: (cids: readonly Cid[], asking?: Uploading) => Promise<readonly Cid[]>;
  /** Why the node would not read these objects for this account; null if it would. */
  readonly storeRefusal: (
    urls: readonly string[],
    submitter: Uint8Array,
    asking?: Asking,
  ) => Promise<string | null>;
  /** Why the node and its peers could not read the objects of a job (not verified). */
  readonly storeFailures: (id: string, asking?: Asking) => Promise<readonly StoreFailureView[]>;
};

/** For an hour, no account other than `submitter` can have the upload deleted. */
export type Uploading = Asking & { readonly submitter?: Uint8Array | undefined };

export function uploadHeaders({ submitter }: Uploading = {}): Readonly<Record<string, string>> {
  return submitter ? { 'blob-submitter': hex(submitter) } : {};
}

function* piecesOf<T>(all: readonly T[]): Generator<readonly T[], void, undefined> {
  for (let at = 0; at < all.length; at += askedCountMax) yield all.slice(at, at + askedCountMax);
}

export function storeEndpoints(transport: Transport): StoreEndpoints {
  return {
    lacking: async (cids, asking) => {
      const lacking: Cid[] = [];
      for (const asked of piecesOf(cids)) {
        const body = concatBytes(...asked);
        const request = { body, headers: uploadHeaders(asking) };
        const found = await call(transport, routes.checkBlobs, request, asking);
        lacking.push(...found.lacking.flatMap((at) => asked.slice(at, at + 1)));
      }
      return lacking;
    },
    storeRefusal: async (all, submitter, asking) => {
      for (const urls of piecesOf([...new Set(all)])) {
        const body = utf8(JSON.stringify({ submitter: hex(submitter), urls }));
        const { refusal } = await call(transport, routes.checkStores, { body }, asking);
        if (refusal !== null) return plainText(refusal, 800);
      }
      return null;
    },
    storeFailures: async (id, asking) => {
      const params = { id: checkedId(id) };
      return (await call(transport, routes.jobStoreFailures, { params }, asking)).data;
    },
  };
}
