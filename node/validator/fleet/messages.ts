/** The messages between a seat and its workers, and their validation. */
import { z } from 'zod';
import { sameBytes } from '../../../protocol/bytes.ts';
import { type CodecOf, codec, tryDecode } from '../../../protocol/codec/codec.ts';
import {
  bigUint,
  bool,
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  oneOf,
  struct,
  text,
  uint,
  union,
} from '../../../protocol/codec/schema.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import {
  blobBlockBytes,
  cidBytes,
  costTableVersion,
  digestBytes,
  fuelCallMax,
  fuelMax,
  itemBytesMax,
  itemCountMax,
  largeRewriterVersion,
  parameterBytesMax,
  smallBlobBytesMax,
  valueBytesMax,
} from '../../../protocol/params.ts';
import { nativeSha256 } from '../../base/crypto.ts';
import type { SubtaskOutcome, SubtaskRun } from '../../base/interfaces.ts';
import { answers, subtaskOutcomes, subtaskTask } from '../../sandbox/executor/outcome.ts';
import type { DoneOutcome } from '../storage/lane-journal.ts';

/** These must match between a seat and its workers. Increase `messages` when a codec below changes. */
export const fleetVersions = {
  messages: 2,
  rewriter: largeRewriterVersion,
  costTable: costTableVersion,
};

const count = z.int().min(0);
const versions = z.object({ messages: count, rewriter: count, costTable: count });

// These three messages are JSON, so that any version can read why another version refuses it.

/** A worker's heartbeat. Zero cores means that it accepts no more tasks. */
/** The seat changes it when workers must clear their caches, and a worker repeats it once it has. */
const cacheId = z.string().max(64).optional();
export const helloSchema = z.object({ versions, cores: count.max(4_096), cacheId });
export const welcomeSchema = z.object({
  versions,
  leaseMs: count.min(100),
  isIgnored: z.boolean(),
  cacheId,
});
export const fleetStatusSchema = z.object({
  /** Why the seat has no connection to the server; null if it has one. */
  problem: z.string().nullable(),
  /** Total cores of the workers that accept tasks. */
  cores: count,
  workers: z.array(
    z.object({
      name: z.string(),
      processes: count,
      cores: count,
      done: count,
      failed: count,
      lastFailure: z.string().nullable(),
      /** The subtask that the worker answered incorrectly; null if the worker is not ignored. */
      ignored: z.string().nullable(),
    }),
  ),
  /** Counts since the node started. `local` counts the tasks that ran on the seat. */
  tasks: z.object({
    open: count,
    done: count,
    local: count,
    repeated: count,
    rechecked: count,
    wrong: count,
  }),
});
export type FleetStatus = z.infer<typeof fleetStatusSchema>;

/** Parses and validates JSON; null if it is invalid. */
export function readJson<T>(schema: z.ZodType<T>, bytes: Uint8Array): T | null {
  return tryOrNull(() => schema.parse(JSON.parse(Buffer.from(bytes).toString())));
}

/** How other versions differ from ours; null if they do not. */
export function versionDifference(other: typeof fleetVersions): string | null {
  const names = { messages: 'message format', rewriter: 'rewriter', costTable: 'cost table' };
  for (const key of ['rewriter', 'costTable', 'messages'] as const)
    if (other[key] !== fleetVersions[key])
      return `${names[key]} ${other[key]}, not ${fleetVersions[key]}`;
  return null;
}

/** Bytes per message, well below the server's default limit of 1 MiB. */
export const blockBytes = blobBlockBytes;
/** Maximum size of a task or an answer: enough for a subtask of 2^20 items. */
export const bodyBytesMax = 256 * 1024 * 1024;
const groupCountMax = 64;

const cid = fixedBytes(cidBytes);
const offset = uint(Number.MAX_SAFE_INTEGER);
const itemShape = union({
  /** Generated items with consecutive indices. */
  range: struct({ first: uint(itemCountMax), count: uint(itemCountMax, 1) }),
  inline: struct({ bytes: bytesUpTo(smallBlobBytesMax) }),
  blob: struct({ cid }),
  stored: struct({
    cid,
    place: struct({
      url: text(4_096),
      start: offset,
      bytes: offset,
      plainBytes: nullable(offset),
      head: bytesUpTo(itemBytesMax),
    }),
  }),
});

/** Subtasks of one job. A plan is encoded as little-endian 32-bit entries. */
export const taskCodec = codec(
  'fleet task',
  bodyBytesMax,
  struct({
    program: cid,
    parameters: bytesUpTo(parameterBytesMax),
    fuel: struct({ item: bigUint(fuelCallMax), combine: bigUint(fuelCallMax) }),
    runs: list(
      struct({
        items: list(itemShape, itemCountMax, 1),
        plan: bytesUpTo(8 * itemCountMax),
        noise: nullable(fixedBytes(digestBytes)),
      }),
      groupCountMax,
      1,
    ),
  }),
  16 * itemCountMax,
);
export type FleetTask = CodecOf<typeof taskCodec>;
export type FleetItem = FleetTask['runs'][number]['items'][number];

/** Maximum number of workers that a ticket can exclude. */
export const avoidedCountMax = 64;

/** The largest message is a ticket with a full block and a full list of excluded workers. */
export const messageBytesMax = blockBytes + 256 * avoidedCountMax;

/** A queue entry: a task (or the content id of a large one), and the workers that must not run it. */
export const ticketCodec = codec(
  'fleet ticket',
  2 * blockBytes,
  struct({
    avoid: list(text(128), avoidedCountMax),
    task: union({ inline: struct({ bytes: bytesUpTo(blockBytes) }), blob: struct({ cid }) }),
  }),
);

const fuel = bigUint(fuelMax);
const digests = bytesUpTo(digestBytes * itemCountMax);
const resultShape = struct({
  states: bytesUpTo(itemCountMax),
  hashes: digests,
  folds: nullable(digests),
  value: nullable(bytesUpTo(valueBytesMax)),
  combineFailed: bool,
  mapFuel: fuel,
  spent: struct({
    itemMax: fuel,
    combineMax: fuel,
    combineSum: fuel,
    memoryBytesMax: offset,
    used: fuel,
  }),
  slowestItemMs: offset,
});
const reasonLengthMax = 500;
const answerCodec = codec(
  'fleet answer',
  bodyBytesMax,
  union({
    subtasks: struct({ results: list(resultShape, groupCountMax, 1) }),
    local: struct({
      class: oneOf(['timeout', 'killed', 'host-oom', 'inadmissible', 'unavailable']),
      reason: bytesUpTo(reasonLengthMax),
    }),
  }),
);

export type LocalOutcome = Extract<SubtaskOutcome, { readonly kind: 'local' }>;

/** The first outcome if it is a failure; otherwise the leading successes, as long as their values fit. */
export function firstOutcomes(outcomes: readonly SubtaskOutcome[]): readonly SubtaskOutcome[] {
  let bytes = 0;
  const end = outcomes.findIndex((outcome, at) => {
    bytes += outcome.kind === 'done' ? (outcome.value?.length ?? 0) : Number.POSITIVE_INFINITY;
    return at > 0 && bytes > valueBytesMax;
  });
  return end < 0 ? outcomes : outcomes.slice(0, end);
}

export function encodeAnswer(outcomes: readonly SubtaskOutcome[]): Uint8Array {
  const [first] = outcomes;
  if (first?.kind === 'local') {
    const reason = Buffer.from(first.reason).subarray(0, reasonLengthMax);
    return answerCodec.encode({ ...first, reason });
  }
  const results = (firstOutcomes(outcomes) as readonly DoneOutcome[]).map((outcome) => ({
    ...outcome,
    spent: { used: outcome.mapFuel, ...outcome.spent },
    slowestItemMs: Math.round(outcome.slowestItemMs),
  }));
  return answerCodec.encode({ kind: 'subtasks', results });
}

/** Maximum size of an answer to these subtasks. */
export function answerBytesMax(runs: readonly SubtaskRun[]): number {
  const items = runs.reduce((sum, run) => sum + run.items.length, 0);
  return valueBytesMax + (2 * digestBytes + 1) * items + blockBytes;
}

/** The outcomes of the first subtasks, or a single `local` outcome for a failure or an invalid answer. */
export function decodeAnswer(
  runs: readonly SubtaskRun[],
  bytes: Uint8Array,
): readonly SubtaskOutcome[] {
  const answer = tryDecode(answerCodec, bytes);
  if (answer?.kind === 'local')
    return subtaskOutcomes({ ...answer, reason: Buffer.from(answer.reason).toString() });
  const results = answer?.results.map((result) => ({ ...result, said: null })) ?? [];
  const reported = { kind: 'subtasks', results } as const;
  const outcomes = answers(subtaskTask(runs), reported) ? subtaskOutcomes(reported) : null;
  if (outcomes?.every((outcome) => isConsistent(outcome as DoneOutcome))) return outcomes;
  return [{ kind: 'local', class: 'killed', reason: 'its answer is invalid' }];
}

/** The hash that the leaf of a subtask holds; null if the subtask failed. */
export function valueHashOf({ folds, hashes }: DoneOutcome): Uint8Array | null {
  return folds === null ? null : (folds.length > 0 ? folds : hashes).slice(-digestBytes);
}

/** A value must match its leaf. Otherwise the lane would be wrong and no leaf would show the culprit. */
function isConsistent(outcome: DoneOutcome): boolean {
  const { value, states, combineFailed } = outcome;
  const isMapped = states.every((state) => state === 1);
  if (value === null) return combineFailed === isMapped;
  return isMapped && !combineFailed && sameBytes(nativeSha256(value), valueHashOf(outcome)!);
}
