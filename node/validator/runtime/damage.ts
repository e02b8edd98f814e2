/**
 * Notices damaged rows of the database as they are read, and fetches damaged blocks again.
 *
 * The read that finds the damage still fails. If it waited for the repair, two nodes that lack the same
 * block would wait for each other.
 */
import { mark } from '../../../protocol/assert.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { Header } from '../../../protocol/ledger/header.ts';
import { seatSetsOf } from '../../../protocol/receipt/handover.ts';
import { isBlockOf } from '../../../protocol/snapshot/recent-blocks.ts';
import { abortable, wait } from '../../base/async.ts';
import type { Bucket, Network, Store } from '../../base/interfaces.ts';
import { readHandovers } from '../storage/chain/handovers.ts';
import { readHeaderHash } from '../storage/chain/history.ts';
import { blockChanges, readBlock, readUint64 } from '../storage/chain/records.ts';
import { StorageError } from '../storage/error.ts';
import { askPeers } from './sync.ts';

const roundPauseMs = 2_000;
/** Bounds the memory and the requests that a failing disk can cause. Further rows are noticed later. */
const pendingCountMax = 256;

/** The damage that was found since the start. */
export type DamageCounts = {
  /** Rows of the database, such as blocks. */
  readonly repaired: number;
  readonly unrepaired: number;
  /** Blob files and table pages. They are removed, and fetched again. */
  readonly blobs: number;
  readonly pages: number;
  /** The directories in which a damaged database or journal entry was discarded. */
  readonly folders: readonly string[];
};

/** The store must have every block from `first` up to the final one. */
type KeptBlocks = { readonly first: number; readonly final: Header };

export type DamageWatch = {
  /** The store that all parts must read from. */
  readonly store: Store;
  readonly noteBlob: () => void;
  readonly noteFolder: (directory: string) => void;
  readonly counts: () => Omit<DamageCounts, 'pages'>;
  readonly start: (kept: () => KeptBlocks) => void;
  readonly stop: () => Promise<void>;
};

type RepairDeps = {
  readonly store: Store;
  readonly rules: LedgerRules;
  readonly network: Network;
};
type DamagedRow = { readonly bucket: Bucket; readonly height: number | null };

/** @see spec/protocol/sync.md Y23 */
export function watchDamage(deps: RepairDeps, pauseMs: number = roundPauseMs): DamageWatch {
  const stopping = new AbortController();
  const { signal } = stopping;
  const pending = new Map<string, DamagedRow>();
  const counts = { repaired: 0, blobs: 0 };
  const folders = new Set<string>();
  let kept: (() => KeptBlocks) | undefined;
  let running: Promise<unknown> | undefined;

  const note = (bucket: Bucket, key: Uint8Array): void => {
    const hasHeight = (bucket === 'block' || bucket === 'certificate') && key.length === 8;
    if (pending.size < pendingCountMax)
      pending.set(`${bucket} ${hex(key)}`, { bucket, height: hasHeight ? readUint64(key) : null });
  };
  const failed = (error: unknown, bucket: Bucket, key?: Uint8Array): never => {
    if (error instanceof StorageError && error.detail.code === 'STORE_CORRUPT')
      note(bucket, key ?? unhex(error.detail.key ?? '')!);
    throw error;
  };
  const store: Store = {
    ...deps.store,
    get: async (bucket, key) => {
      const top = kept?.().final.height ?? 0;
      const value = await deps.store.get(bucket, key).catch((error) => failed(error, bucket, key));
      // A flipped bit in a key makes its row disappear.
      const height = value === null && bucket === 'block' ? readUint64(key) : 0;
      if (height > 0 && height <= top && height >= kept!().first) note(bucket, key);
      return value;
    },
    range: (bucket, range) =>
      deps.store.range(bucket, range).catch((error) => failed(error, bucket)),
  };
  const repairAll = async (): Promise<void> => {
    for (const [name, { bucket, height }] of pending) {
      if (height === null || signal.aborted) continue;
      const repair =
        bucket === 'block'
          ? fetchBlock({ ...deps, store }, height, kept!().final.epoch, signal)
          : dropCertificate(store, height);
      // A row that cannot be repaired now stays in the report, and is tried again.
      if (!(await repair.catch(() => false))) continue;
      mark('Y23');
      pending.delete(name);
      counts.repaired += 1;
      // Rows are compressed together, so damage often extends to the neighbors.
      await Promise.allSettled(
        [height - 1, height + 1].map((near) => store.get(bucket, uint64(near))),
      );
    }
  };
  const run = async (): Promise<void> => {
    while (!signal.aborted) await wait(pauseMs, signal).then(repairAll, () => undefined);
  };
  return {
    store,
    noteBlob: () => void counts.blobs++,
    noteFolder: (directory) => void folders.add(directory),
    counts: () => ({ ...counts, unrepaired: pending.size, folders: [...folders] }),
    start: (blocks) => {
      kept = blocks;
      running = run();
    },
    stop: async () => {
      stopping.abort();
      await running;
    },
  };
}

/** Returns whether a peer has sent the block that our own history names. */
async function fetchBlock(
  { store, rules, network }: RepairDeps,
  height: number,
  epoch: number,
  signal: AbortSignal,
): Promise<boolean> {
  const hash = await readHeaderHash(store, height);
  if (hash === null) return false;
  const { response } = await abortable(
    askPeers(network, {
      kind: 'request',
      id: 0,
      prefer: null,
      request: { kind: 'block', hash },
    }),
    signal,
  );
  if (response?.kind !== 'block' || response.block === null) return false;
  const sets = seatSetsOf(rules.genesis.seats, await readHandovers(store, epoch));
  if (!isBlockOf(hash, response.block, sets, rules)) return false;
  await store.batch(blockChanges([response.block]), { durable: true });
  return true;
}

/** A block needs no certificate of its own once a later block of the same epoch is final. */
async function dropCertificate(store: Store, height: number): Promise<boolean> {
  const block = await readBlock(store, height);
  const next = await readBlock(store, height + 1);
  if (block === null || block.header.epoch !== next?.header.epoch) return false;
  await store.batch([{ bucket: 'certificate', key: uint64(height), value: null }], {
    durable: false,
  });
  return true;
}
