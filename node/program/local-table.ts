/** Runs table operations on this computer, with blobs in memory and the program in a sandbox. */
import { hex } from '../../protocol/bytes.ts';
import { blobCid, type Cid, formatCid, listBlob } from '../../protocol/merkle/blob.ts';
import type {
  GroupLog,
  ToldTerms,
  TransactionTerms,
} from '../../protocol/table/encoding/orders.ts';
import type {
  TableReply,
  TableRequest,
  TableWork,
  TransactRequest,
  TrieRequest,
  UpdatedBuckets,
  UpdateRequest,
} from '../../protocol/table/host.ts';
import { emptyTableList } from '../../protocol/table/legacy/page.ts';
import type { TrieQuery, TrieView } from '../../protocol/table/trie/view.ts';
import type { CallOutcome, TransactOutcome } from '../base/interfaces.ts';
import { fillView, type LocalTries, type WitnessSource } from './local-tries.ts';
import { answerParts } from './parts-host.ts';
import type { SandboxedProgram } from './program.ts';
import { assertOrderOutcome, transactInSandbox } from './transact-host.ts';

export type TableSandbox = Pick<SandboxedProgram, 'executor' | 'programPath' | 'signal'>;
export type TableRead = Extract<TableRequest, { kind: 'read' }>;

/** This computer could not do the work, which says nothing about the transition. */
export class TableHostError extends Error {
  override readonly name = 'TableHostError';
  readonly code: 'TABLE_NOT_RUN' = 'TABLE_NOT_RUN';
}

/** Blobs by their content ids. */
export class TableBlobs {
  readonly #blobs = new Map([[hex(emptyTableList.cid), emptyTableList.bytes]]);

  get(cid: Uint8Array): Uint8Array | undefined {
    return this.#blobs.get(hex(cid));
  }

  /** @param cid - The content id of a list, or an id that the bytes were already checked against. */
  put(bytes: Uint8Array, cid: Uint8Array = blobCid(bytes)): Uint8Array {
    this.#blobs.set(hex(cid), bytes);
    return cid;
  }

  keepOnly(cids: readonly Uint8Array[]): void {
    const kept = new Set([emptyTableList.cid, ...cids].map(hex));
    for (const name of this.#blobs.keys()) if (!kept.has(name)) this.#blobs.delete(name);
  }
}

export type MemoryTableHost = {
  readonly blobs: TableBlobs;
  /** Null for work that calls no program, such as an edit. */
  readonly sandbox: TableSandbox | null;
  /** Called when a blob is missing, to load the requested blobs into `blobs`. */
  readonly fetch?: (wanted: TableRead) => Promise<void>;
  /** For tables of format 2. It must have the version that the work starts from, at least as a stub. */
  readonly tries?: LocalTries;
  /** Provides the parts of that version that are missing. */
  readonly witness?: WitnessSource;
  /** Replaces both for reading, in a host that stores that version itself. */
  readonly openTrie?: (queries: readonly TrieQuery[], view?: TrieView) => Promise<TrieView>;
  /** For views with shortcuts. */
  readonly updateBuckets?: (request: UpdateRequest) => Promise<UpdatedBuckets>;
  /** Called after each call with its fuel, its time, and where it failed. */
  readonly onCall?: (outcome: Exclude<CallOutcome, { kind: 'local' }>, input: Uint8Array) => void;
  /** Called after each order of transactions. It makes the programs explain each message, which takes time. */
  readonly onTransactions?: (
    outcome: Exclude<TransactOutcome, { kind: 'local' }>,
    request: TransactRequest,
  ) => void;
};

const noParameters = new Uint8Array(0);

/**
 * Runs table work to completion. Example: `driveTable(runTransition(input), { blobs, sandbox })`.
 * @throws TableHostError
 */
export async function driveTable<T>(work: TableWork<T>, host: MemoryTableHost): Promise<T> {
  let next = work.next();
  while (!next.done) next = work.next(await reply(next.value, host));
  return next.value;
}

async function openTrie(request: TrieRequest, host: MemoryTableHost): Promise<TrieView> {
  const { root, queries, view = host.tries?.get(root) } = request;
  if (host.openTrie !== undefined) return host.openTrie(queries, request.view);
  const source = host.witness ?? (async () => new Uint8Array(0));
  if (view !== undefined && (await fillView(view, queries, source))) return view;
  throw new TableHostError(`rows of the version ${formatCid(root as Cid)} are missing`);
}

async function reply(request: TableRequest, host: MemoryTableHost): Promise<TableReply> {
  const { blobs, sandbox } = host;
  switch (request.kind) {
    case 'read': {
      const cids = request.cids.filter((cid) => blobs.get(cid) === undefined);
      if (cids.length > 0) await host.fetch?.({ ...request, cids });
      return request.cids.map((cid) => {
        const bytes = blobs.get(cid);
        if (bytes !== undefined && bytes.length <= request.bytesMax) return bytes;
        throw new TableHostError(`the blob ${formatCid(cid as Cid)} is missing or too long`);
      });
    }
    case 'write':
      return request.blobs.map((bytes) => blobs.put(bytes));
    case 'write-list': {
      const { bytes, cid } = listBlob(request.entries);
      return [blobs.put(bytes, cid)];
    }
    case 'trie': {
      const { queries, hints = [] } = request;
      const open = (asked: readonly TrieQuery[]) => openTrie({ ...request, queries: asked }, host);
      // If the failure is not that of a hint, the second attempt reports it.
      return hints.length === 0
        ? open(queries)
        : open([...queries, ...hints]).catch(() => open(queries));
    }
    case 'update':
      return host.updateBuckets?.(request);
    case 'made':
      host.tries?.derive(request.base, request.top);
      return undefined;
    case 'call': {
      if (sandbox === null) throw new TableHostError('the transition needs its program');
      const { executor, programPath, signal } = sandbox;
      const { input, fuel } = request;
      const outcome = await executor.render(programPath, noParameters, input, fuel, signal);
      if (outcome.kind === 'local') throw new TableHostError(outcome.reason);
      host.onCall?.(outcome, input);
      return outcome;
    }
    case 'transact': {
      if (sandbox === null) throw new TableHostError('the transition needs its program');
      const explains = host.onTransactions !== undefined;
      const outcome = await transactInSandbox(
        request,
        sandbox,
        (one) => reply(one, host),
        explains,
      );
      assertOrderOutcome(outcome);
      if (outcome.kind === 'local') throw new TableHostError(outcome.reason);
      host.onTransactions?.(outcome, request);
      return outcome.result;
    }
    case 'parts': {
      // A reused record explains nothing.
      if (sandbox === null || host.onTransactions !== undefined) return undefined;
      return answerParts(request, {
        width: sandbox.executor.width?.() ?? 1,
        readsRows: false,
        signal: sandbox.signal,
        answer: (one) => reply(one, host),
        transact: (run, answer) => transactInSandbox(run, sandbox, answer),
      });
    }
    case 'pause':
      sandbox?.signal.throwIfAborted();
      return undefined;
  }
}

type GroupOrder = GroupLog['orders'][number];
export type UnpricedStart = Pick<GroupLog['terms'], 'table' | 'version' | 'root' | 'timeMs'> &
  Pick<GroupOrder, 'writer' | 'program' | 'fuel'>;
type UnpricedTable = Pick<TransactionTerms, 'owners' | 'createdMs' | 'room'> & ToldTerms;

/** A group of large orders of transactions from one writer, on a network without prices. */
export function unpricedGroup(
  { table, version, root, timeMs, writer, program, fuel }: UnpricedStart,
  settings: UnpricedTable,
  orders: readonly { readonly lines: Uint8Array; readonly fuelMax: bigint }[],
): GroupLog {
  const start = { table, version, root, timeMs, patch: null };
  return {
    terms: { ...start, ...settings, rate: 0n, price: 0n, allows: 'transactions', format: 2 },
    orders: orders.map((order) => ({
      ...order,
      writer,
      tag: 0n,
      fuel,
      rounds: 1,
      program,
      expected: null,
      budget: 0n,
      size: 'large',
      entry: 'transact',
      hints: null,
    })),
  };
}
