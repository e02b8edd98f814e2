/** Issues receipts and computes results, with limited concurrency, deduplication and a cache. */

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import { statementsIn } from '../../../protocol/ledger/block.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { recent } from '../../../protocol/lru.ts';
import { blobCid, type Cid } from '../../../protocol/merkle/blob.ts';
import { inlineValueBytesMax, largeProgramBytesMax } from '../../../protocol/params.ts';
import { checkpointOf, type Policy } from '../../../protocol/receipt/trust/trust.ts';
import type { JobView } from '../../api-schema/schemas.ts';
import { poll } from '../../base/async.ts';
import { codeEntry } from '../../base/codes.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { settleReceipt } from '../../program/audit-result.ts';
import { folderFiles } from '../../program/files.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError, RulingError } from './error.ts';
import { hasEnded } from './events.ts';
import { jobView, unknownJob } from './job-view.ts';

/** Maximum number of receipts and results in progress, and the timeout of each in milliseconds. */
const makingCountMax = 2;
const makingMsMax = 110_000;
/** Limits of the cache: number of entries, and total bytes. */
const rememberedCountMax = 8;
const rememberedBytesMax = 64 * 1024 * 1024;
/** A larger result is kept this long, in case it is ready between two requests of its client. */
const largeKeptMs = 30_000;

/** The weakest policy: clients check the receipt against their own. */
const anyPolicy: Policy = { tiers: ['exact', 'none'], loss: '1', adversary: '1/20' };

export type Results = {
  /** @throws ApiServerError, RulingError, ReceiptError, and a network's error for missing values */
  readonly receipt: (id: Uint8Array) => Promise<Uint8Array>;
  /** The rendered bytes of a settled job, audited. @throws as `receipt` does */
  readonly result: (id: Uint8Array) => Promise<Uint8Array>;
};

export function openResults(deps: ApiDeps): Results {
  const { node, log } = deps;
  const make = rememberingMaker();
  return {
    receipt: async (id) => {
      await requireReceiptState(deps, id);
      return make(`receipt ${hex(id)}`, async () => {
        const bytes = await node.receipt(id);
        log({ kind: 'receipt', job: hex(id), bytes: bytes.length });
        return bytes;
      });
    },
    result: async (id) => {
      const view = await endedJob(deps, id);
      if (view.state !== 'settled') throw withoutResult(view);
      return make(`result ${hex(id)}`, async () =>
        settle(deps, await node.receipt(id), AbortSignal.timeout(makingMsMax)),
      );
    },
  };
}

/** @throws ApiServerError, RulingError unless the job has settled or failed, and is not forgotten */
export async function requireReceiptState(deps: ApiDeps, id: Uint8Array): Promise<void> {
  const view = await endedJob(deps, id);
  if (view.state !== 'settled' && view.state !== 'failed') throw withoutResult(view);
}

/** The view of a job that has ended. @throws ApiServerError API_JOB_UNKNOWN, API_JOB_NOT_ENDED */
async function endedJob({ node }: ApiDeps, id: Uint8Array): Promise<JobView> {
  const view = await jobView(node, id);
  if (view === null) throw unknownJob(node, hex(id));
  const { state, awaits } = view;
  if (!hasEnded(view)) throw new ApiServerError({ code: 'API_JOB_NOT_ENDED', state, awaits });
  if (await node.isForgotten(id))
    throw new RulingError(
      { code: 'JOB_FORGOTTEN', status: 409 },
      'the submitter has deleted the data of this job',
    );
  return view;
}

/** The error for a job that ended without what was requested, with the protocol's code. */
function withoutResult({ state, reason }: JobView): RulingError {
  const code = reason?.code ?? 'RECEIPT_JOB_UNFINISHED';
  const why = reason === null ? '' : ` ${reason.meaning}`;
  return new RulingError({ code, status: 409 }, `the job is ${state}.${why}`);
}

/** Milliseconds for which the fetch of a program may stall, if the receipt does not include it. */
const stalledMsMax = 30_000;

/** Audits the receipt, folds and renders the result, in a temporary folder. */
async function settle(
  { node, executor, scratch }: ApiDeps,
  receipt: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const folder = await mkdtemp(join(scratch, 'result-'));
  try {
    const trust = checkpointOf(node.rules.genesis, anyPolicy);
    const settled = await settleReceipt(receipt, trust, {
      executor,
      files: folderFiles(folder),
      suite: nativeSuite,
      signal,
      programOf: async (cid) => {
        await node.fetch(cid, largeProgramBytesMax, signal, stalledMsMax).catch(() => undefined);
        return node.blobs.read(cid);
      },
    });
    const { result, code, verdict } = settled.conclusion;
    if (result !== null) return result;
    const reason = code ?? 'RESULT_UNRENDERABLE';
    // Only a local failure can be temporary.
    const status = reason === 'AUDIT_FOLD_NOT_RUN' ? 503 : verdict === 'refuted' ? 500 : 409;
    throw new RulingError({ code: reason, status }, codeEntry(reason)?.meaning ?? reason);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

type Making = () => Promise<Uint8Array>;
type Maker = (name: string, making: Making) => Promise<Uint8Array>;

/** Concurrent requests for the same result share one computation; beyond the limit, others fail. */
function rememberingMaker(): Maker {
  const remembered = new Map<string, Uint8Array>();
  const making = new Map<string, Promise<Uint8Array>>();
  let heldBytes = 0;
  let large: { readonly name: string; readonly bytes: Uint8Array } | null = null;
  const remember = (name: string, bytes: Uint8Array): void => {
    if (bytes.length > rememberedBytesMax) {
      large = { name, bytes };
      setTimeout(() => large?.name === name && (large = null), largeKeptMs).unref();
      return;
    }
    remembered.set(name, bytes);
    heldBytes += bytes.length;
    for (const [stalest, { length }] of remembered) {
      if (remembered.size <= rememberedCountMax && heldBytes <= rememberedBytesMax) break;
      remembered.delete(stalest);
      heldBytes -= length;
    }
  };
  return (name, work) => {
    const bytes = large?.name === name ? large.bytes : remembered.get(name);
    if (bytes !== undefined) return Promise.resolve(bytes);
    let made = making.get(name);
    if (made === undefined) {
      if (making.size >= makingCountMax)
        throw new ApiServerError({
          code: 'API_BUSY',
          what: `${makingCountMax} receipts or results`,
          retrySeconds: 2,
        });
      made = work()
        .then((result) => {
          remember(name, result);
          return result;
        })
        .finally(() => making.delete(name));
      making.set(name, made);
    }
    // If the request times out, the work continues, and a later request finds the result.
    return made;
  };
}

// Small values are part of the claims that seats publish in blocks; this finds them by content id.

/** Maximum number of cached values. Each has at most 1 KiB. */
const valueCountMax = 8_192;
/** Final blocks that are searched per request. Older values must be fetched from the seats. */
const blockCountMax = 4_096;

/** How long to wait for a final block to reach the disk, and the polling interval, in milliseconds. */
const storedMsMax = 1_000;
const pollMs = 20;

/** The value from a final claim of a running job; null if there is none. */
export type RevealedValue = (cid: Cid) => Promise<Uint8Array | null>;

/**
 * Searches the final blocks of running jobs, each block once, and only on request. A node whose
 * seat did not execute a lane knows its value only from the published claim.
 */
export function revealedValues(node: Pick<AnwansiNode, 'state' | 'block'>): RevealedValue {
  const values = recent<Uint8Array>(valueCountMax);
  let height = 0;
  let reading: Promise<void> | null = null;
  const read = async (): Promise<void> => {
    const { header, map } = node.state().final;
    const cursor = new StateCursor(map);
    const included = cursor.open().map((id) => cursor.job(id)!.includedHeight);
    // Blocks before the oldest running job are skipped.
    const first = included.length === 0 ? header.height : Math.min(...included);
    const from = Math.max(height, first, header.height - blockCountMax);
    for (let at = from + 1; at <= header.height; at++) {
      // A final block may not be on disk yet.
      const readBlock = async () => (await node.block(at)) ?? undefined;
      const found = await poll(readBlock, { intervalMs: pollMs, timeoutMs: storedMsMax });
      if (found === undefined) return;
      for (const { signed } of statementsIn(found.block.items)) {
        const { statement } = signed;
        const value = statement.kind === 'publish' ? statement.value : null;
        // The results of machines can be longer.
        if (value !== null && value.length <= inlineValueBytesMax)
          values.set(hex(blobCid(value)), value);
      }
      height = at;
    }
    height = header.height;
  };
  return async (cid) => {
    const known = values.get(hex(cid));
    if (known !== undefined) return known;
    if (height < node.state().final.header.height) {
      reading ??= read().finally(() => {
        reading = null;
      });
      await reading;
    }
    return values.get(hex(cid)) ?? null;
  };
}
