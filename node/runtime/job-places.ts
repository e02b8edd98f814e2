/** What a node knows of the places of jobs, and of stores that failed; it asks and answers peers. */
import { mark } from '../../protocol/assert.ts';
import { hex, sameBytes } from '../../protocol/brand.ts';
import { type CodecOf, tryDecode } from '../../protocol/codec/codec.ts';
import { recent } from '../../protocol/lru.ts';
import type { Network, Store } from '../ports.ts';
import { placesChange, readPlaces } from '../storage/jobs.ts';
import type { StoreError, StoreErrorCode } from '../stores/error.ts';
import { placesAnswerCodec, placesRequestCodec, type StoreCause } from '../stores/places.ts';

export type PlacesAnswer = CodecOf<typeof placesAnswerCodec>;
export type StoreFailure = NonNullable<PlacesAnswer['failure']>;
/** A failure as the operator is told of it, and when by this machine's clock. */
export type StoreTrouble = { readonly error: StoreError; readonly atMs: number };

/** Jobs whose failures are remembered, and different failures of one that are told. */
const failedJobCountMax = 1_024;
const toldCountMax = 8;
/** Milliseconds for which a hint that has failed is not tried by further lanes of its job. */
const shunnedMs = 60_000;
/** Milliseconds that a peer has for its answer, which is short. */
const answerMsMax = 3_000;

const causes: Partial<Record<StoreErrorCode, StoreCause>> = {
  OBJECT_NAME: 'not-allowed',
  OBJECT_NOT_ALLOWED: 'not-allowed',
  OBJECT_CREDENTIALS: 'denied',
  OBJECT_DENIED: 'denied',
  OBJECT_REDIRECTED: 'unreachable',
  OBJECT_UNREACHABLE: 'unreachable',
  OBJECT_ANSWER: 'unreachable',
};

export type JobPlaces = {
  /** What this node would answer. */
  readonly known: (job: Uint8Array) => Promise<PlacesAnswer>;
  readonly answer: (body: Uint8Array) => Promise<Uint8Array>;
  /** An answer for each peer; null if it gives none, as those of earlier releases. */
  readonly ask: (job: Uint8Array, signal?: AbortSignal) => readonly Promise<PlacesAnswer | null>[];
  /** Keeps places that a peer gave, for other peers and the next start. */
  readonly keep: (job: Uint8Array, places: Uint8Array) => Promise<void>;
  /** Tells the operator, once. @param hint - The places that have failed, if a store was asked. */
  readonly failed: (job: Uint8Array, error: StoreError, hint?: Uint8Array) => void;
  /** Whether a hint has failed a moment ago: the lane of a further wave need not wait for it again. */
  readonly hasFailed: (job: Uint8Array, hint: Uint8Array) => boolean;
  /** The failures of this node and of its peers. */
  readonly failures: (job: Uint8Array) => Promise<readonly StoreFailure[]>;
  readonly lastTrouble: () => StoreTrouble | null;
};

/** @see spec/protocol/network.md W57, W58 */
export function jobPlaces(
  store: Store,
  network: Network,
  tell: (error: StoreError) => void,
): JobPlaces {
  const failed = recent<readonly StoreError[]>(failedJobCountMax);
  const shunned = recent<number>(failedJobCountMax);
  let lastTrouble: StoreTrouble | null = null;
  const known: JobPlaces['known'] = async (job) => {
    const error = failed.get(hex(job))?.[0];
    return {
      isOrigin: (await store.get('submission', job)) !== null,
      places: await readPlaces(store, job),
      failure: error
        ? { cause: causes[error.detail.code] ?? 'changed', url: error.detail.url }
        : null,
    };
  };
  const ask: JobPlaces['ask'] = (job, signal) => {
    const either = AbortSignal.any([AbortSignal.timeout(answerMsMax), ...(signal ? [signal] : [])]);
    return network.peers().map((peer) =>
      network.request(peer, 'places', placesRequestCodec.encode({ job }), either).then(
        (bytes) => tryDecode(placesAnswerCodec, bytes),
        () => null,
      ),
    );
  };
  return {
    known,
    ask,
    answer: async (body) => {
      mark('W57');
      return placesAnswerCodec.encode(await known(placesRequestCodec.decode(body).job));
    },
    keep: async (job, places) => {
      const before = await known(job);
      if (before.isOrigin || (before.places !== null && sameBytes(before.places, places))) return;
      await store.batch([placesChange(job, places)], { durable: false });
    },
    hasFailed: (job, hint) => performance.now() < (shunned.get(hex(job) + hex(hint)) ?? 0),
    failed: (job, error, hint) => {
      if (hint !== undefined) shunned.set(hex(job) + hex(hint), performance.now() + shunnedMs);
      const told = failed.get(hex(job)) ?? [];
      const isTold = told.some(
        ({ code, detail }) => code === error.code && detail.url === error.detail.url,
      );
      if (isTold || told.length >= toldCountMax) return;
      mark('W58');
      failed.set(hex(job), [...told, error]);
      lastTrouble = { error, atMs: Date.now() };
      tell(error);
    },
    failures: async (job) => {
      const answers = await Promise.all([known(job), ...ask(job)]);
      return answers.flatMap((answer) => answer?.failure ?? []);
    },
    lastTrouble: () => lastTrouble,
  };
}
