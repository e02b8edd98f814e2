/** What a feed asks its node for. Everything is verified here, and null means that the node lacks it. */

import { sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import type { TableHead, TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { separatorOf } from '../../../protocol/ledger/tables/store.ts';
import { blobCid, verifyListBlob } from '../../../protocol/merkle/blob.ts';
import { mapPath } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { checkTerms } from '../../../protocol/receipt/state/terms.ts';
import { headTerms } from '../../../protocol/receipt/table/audit.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import type { TablePage } from '../../../protocol/table/encoding/page.ts';
import { type TrieQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { viewOfWitness } from '../../../protocol/table/trie/witness.ts';
import {
  hasOrderProofs,
  orderProofsCodec,
  provedOrderKeys,
} from '../../api-schema/order-proofs.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { provedBy } from '../http/any-node.ts';
import { currentRead } from '../http/latest.ts';
import { lagCheck } from '../http/proved.ts';
import { retryWhileDown } from '../http/retry.ts';
import { stateProofIn } from '../tables/read/many-rows.ts';
import { audited, provedRecord, wrongAnswer } from '../tables/read/read.ts';
import type { VersionName } from '../tables/read/version.ts';
import { fromAnyNode, provedEntry, readLatest } from '../tables/recency.ts';
import type { TableSession } from '../tables/session.ts';

/** `proof` is a state proof, and `timeMs` the time of its block. */
export type FeedHead = {
  readonly head: TableHead;
  readonly timeMs: number;
  readonly proof: Uint8Array;
};
export type FeedRecord = { readonly record: TransitionRecord; readonly proof: Uint8Array };

export type FeedSource = {
  /** An old head only delays a feed that goes on, but must not be the end of one. */
  readonly head: (how?: { readonly mustBeCurrent?: boolean | undefined }) => Promise<FeedHead>;
  readonly record: (number: number) => Promise<FeedRecord | null>;
  /** The log or the batch that a record names. */
  readonly input: (record: TransitionRecord) => Promise<Uint8Array | null>;
  readonly program: (record: TransitionRecord) => Promise<Uint8Array | null>;
  /** The state proofs of all orders that a completed group ran, by place. Empty for any other record. */
  readonly orders: (record: TransitionRecord) => Promise<readonly Uint8Array[] | null>;
  readonly list: (version: number, root: Uint8Array) => Promise<Uint8Array | null>;
  readonly page: (version: number, index: number, page: TablePage) => Promise<Uint8Array | null>;
  /** It matches the root, but may answer only some of the queries. */
  readonly witness: (
    version: number,
    root: Uint8Array,
    queries: readonly TrieQuery[],
  ) => Promise<TrieView | null>;
};

const missingCodes = ['API_TABLE_UNKNOWN', 'API_TABLE_UNAVAILABLE', 'TABLE_NOT_RUN'];

export const isUnavailable = (error: unknown): boolean => missingCodes.includes(Object(error).code);

export function gapError(what: string): TableError {
  return new TableError('TABLE_FEED_GAP', `the node no longer has ${what}`);
}

export const isGap = (error: unknown): boolean =>
  error instanceof TableError && error.code === 'TABLE_FEED_GAP';

/** A view of a version in format 2 that has opened nothing yet. @throws TableError TABLE_FEED_GAP */
export async function fetchTop(
  source: FeedSource,
  { version, root }: VersionName,
): Promise<TrieView> {
  // An empty table needs nothing but its separator.
  const view =
    (await source.witness(version, root, [])) ??
    new TrieView(separatorOf((await source.head()).head), null);
  if (!sameBytes(view.root, root)) throw gapError(`the rows of version ${version}`);
  return view;
}

/** The signatures are checked once, in the group's receipt. */
async function provedOrders(
  session: TableSession,
  table: Uint8Array,
  record: TransitionRecord,
): Promise<readonly Uint8Array[]> {
  const found = tryDecode(orderProofsCodec, await session.ask.orderProofs(table, record.number));
  if (found === null) throw wrongAnswer('malformed proofs of orders');
  audited(session, table, found.receipt);
  const shared = stateProofCodec.decode(tableProofCodec.decode(found.receipt).state);
  const keys = provedOrderKeys({ table, record }, shared.final.stateRoot, found.entries);
  if (keys === null) throw wrongAnswer('proofs that are not those of the orders of the group');
  return keys.map((key, place) =>
    stateProofCodec.encode({ ...shared, ...found.entries[place]!, key, path: mapPath(key) }),
  );
}

type SourceRead<T> = (session: TableSession) => Promise<T>;

/** @param inputBytesMax - The download of a larger input fails. Default: the protocol's limit. */
export function nodeSource(
  session: TableSession,
  table: Uint8Array,
  inputBytesMax?: number,
): FeedSource {
  const retrier = { ...session.retryPolicy, signal: session.signal };
  // A feed includes the writes from before its start. After that, an old head only stalls it.
  const lagOf = lagCheck(provedBy(session.node), table, {});
  const optional = <T>(read: SourceRead<T>): Promise<T | null> =>
    retryWhileDown(
      () =>
        fromAnyNode(session, read).catch((error: unknown) =>
          isUnavailable(error) ? null : Promise.reject(error),
        ),
      retrier,
    );
  const blob = (what: string, cid: Uint8Array, request: SourceRead<Uint8Array>) =>
    optional(async (one) => {
      const bytes = await request(one);
      if (sameBytes(blobCid(bytes), cid)) return bytes;
      throw wrongAnswer(`${what} that does not match its id`);
    });
  return {
    head: async ({ mustBeCurrent = false } = {}) => {
      const read = () =>
        readLatest(
          session,
          table,
          (one) => provedEntry(one, table),
          (entry) => entry,
          lagOf,
        );
      const { head, timeMs, proof, rules } = await retryWhileDown(read, retrier);
      if (mustBeCurrent)
        await currentRead(session.node, Promise.resolve({ blockTimeMs: timeMs }), session);
      if (head === undefined) throw new TableError('TABLE_UNKNOWN', 'there is no such table');
      const { code, because } = checkTerms(headTerms(head, rules), session.trust.policy);
      if (code !== null) throw new TableError(code, because);
      return { head, timeMs, proof };
    },
    record: async (number) => {
      const found = await optional((one) => provedRecord(one, table, number));
      return found && { record: found.record, proof: stateProofIn(found.receipt) };
    },
    input: async ({ number, batch }) =>
      batch === null
        ? new Uint8Array(0)
        : blob('a batch', batch.cid, ({ ask }) => ask.batch(table, number, inputBytesMax)),
    program: ({ number, program }) =>
      blob('a program', program!, ({ ask }) => ask.program(table, number)),
    orders: async (record) =>
      hasOrderProofs(record) ? optional((one) => provedOrders(one, table, record)) : [],
    list: (version, root) =>
      optional(async ({ ask }) => {
        const bytes = await ask.list(table, version);
        if (verifyListBlob(root, bytes) !== null) return bytes;
        throw wrongAnswer('a list that does not match the root');
      }),
    page: (version, index, { cid }) =>
      blob('a page', cid, ({ ask }) => ask.page(table, version, index)),
    witness: (version, root, queries) =>
      optional(async ({ ask }) => {
        const view = viewOfWitness(root, await ask.witness(table, version, queries));
        if (view !== null) return view;
        throw wrongAnswer('a witness that does not match the root');
      }),
  };
}
