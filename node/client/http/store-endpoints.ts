/** Asks a node which blobs it lacks, and about object stores. Older nodes lack these routes. */
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { bytesType } from '../../api-schema/schemas.ts';
import {
  askedCountMax,
  lackingSchema,
  type StoreFailureView,
  storeFailuresSchema,
  storeRefusalSchema,
} from '../../api-schema/store-views.ts';
import { plainText } from '../../text.ts';
import { ApiError } from './error.ts';
import { get, jobPath, json, shaped } from './json-request.ts';
import type { Asking, Transport } from './transport.ts';

export type StoreQuestions = {
  /** Returns the blobs that the node lacks. The node retains the others like fresh uploads. */
  readonly lacking: (cids: readonly Cid[], asking?: Asking) => Promise<readonly Cid[]>;
  /** Why the node would not read these objects for this account; null if it would. */
  readonly storeRefusal: (
    urls: readonly string[],
    submitter: Uint8Array,
    asking?: Asking,
  ) => Promise<string | null>;
  /** Why the node and its peers could not read the objects of a job (not verified). */
  readonly storeFailures: (id: string, asking?: Asking) => Promise<readonly StoreFailureView[]>;
};

function* piecesOf<T>(all: readonly T[]): Generator<readonly T[], void, undefined> {
  for (let at = 0; at < all.length; at += askedCountMax) yield all.slice(at, at + askedCountMax);
}

export function storeQuestions(transport: Transport): StoreQuestions {
  let isOld = false;
  /** Null if the node has no such route. */
  const post = async (path: string, contentType: string, body: Uint8Array, asking?: Asking) => {
    try {
      return isOld
        ? null
        : await json(transport, { path, method: 'POST', contentType, body }, asking);
    } catch (error) {
      if (!(error instanceof ApiError) || error.detail.status !== 404) throw error;
      isOld = true;
      return null;
    }
  };
  return {
    lacking: async (cids, asking) => {
      const lacking: Cid[] = [];
      for (const asked of piecesOf(cids)) {
        const value = await post('v1/blob-checks', bytesType, concatBytes(...asked), asking);
        const indexes = value === null ? null : shaped(lackingSchema, value, transport.url).lacking;
        lacking.push(...(indexes?.flatMap((at) => asked.slice(at, at + 1)) ?? asked));
      }
      return lacking;
    },
    storeRefusal: async (all, submitter, asking) => {
      for (const urls of piecesOf([...new Set(all)])) {
        const body = utf8(JSON.stringify({ submitter: hex(submitter), urls }));
        const value = await post('v1/store-checks', 'application/json', body, asking);
        if (value === null)
          return 'the node is of an earlier release, which reads no object stores';
        const { refusal } = shaped(storeRefusalSchema, value, transport.url);
        if (refusal !== null) return plainText(refusal, 800);
      }
      return null;
    },
    storeFailures: async (id, asking) =>
      (await get(transport, `v1/jobs/${jobPath(id)}/store-failures`, storeFailuresSchema, asking))
        .data,
  };
}
