/** Tracks where job items are stored and which stores failed, and exchanges this with peers. */

import { mark } from '../../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { type CodecOf, tryDecode } from '../../../../protocol/codec/codec.ts';
import { recent } from '../../../../protocol/lru.ts';
import type { Network, Store } from '../../../base/interfaces.ts';
import type { StoreError, StoreErrorCode } from '../../../object-store/error.ts';
import {
  placesAnswerCodec,
  placesRequestCodec,
  type StoreCause,
} from '../../../object-store/places.ts';
import { shortAnswer, transfer } from '../../network/requests/silence.ts';
import { placesChange, readPlaces } from '../../storage/chain/jobs.ts';

export type PlacesAnswer = CodecOf<typeof placesAnswerCodec>;
export type StoreFailure = NonNullable<PlacesAnswer['failure']>;
/** A store failure as reported to the operator, with its local time. */
export type StoreTrouble = { readonly error: StoreError; readonly atMs: number };

/** Maximum number of jobs with remembered failures, and of distinct failures reported per job. */
const failedJobCountMax = 1_024;
const reportedCountMax = 8;
/** Milliseconds for which later lanes of a job skip a hint that has failed. */
const skipMs = 60_000;
/** Milliseconds for which a peer may be silent before it answers. */
const silenceMs = 3_000;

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
  /** One answer per peer; null if the peer does not answer. */
  readonly ask: (job: Uint8Array, signal?: AbortSignal) => readonly Promise<PlacesAnswer | null>[];
  /** Stores locations received from a peer, for other peers and for use after a restart. */
  readonly keep: (job: Uint8Array, places: Uint8Array) => Promise<void>;
  /**
   * Reports a failure to the operator, once.
   * @param hint - The locations that failed, if a store was contacted.
   */
  readonly failed: (job: Uint8Array, error: StoreError, hint?: Uint8Array) => void;
  /** Whether a hint failed recently, so that a later wave's lane need not wait for it again. */
  readonly hasFailed: (job: Uint8Array, hint: Uint8Array) => boolean;
  /** The failures of this node and of its peers. */
  readonly failures: (job: Uint8Array) => Promise<readonly StoreFailure[]>;
  readonly lastTrouble: () => StoreTrouble | null;
};

/** @see spec/protocol/network.md W57, W58 */
export function jobPlaces(
  store: Store,
  network: Network,
  report: (error: StoreError) => void,
): JobPlaces {
  const failed = recent<readonly StoreError[]>(failedJobCountMax);
  const skipUntil = recent<number>(failedJobCountMax);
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
    const limits = { ...shortAnswer(silenceMs, signal), bytesMax: placesAnswerCodec.bytesMax };
    return network.peers().map((peer) =>
      transfer(network, peer, 'places', placesRequestCodec.encode({ job }), limits).then(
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
    hasFailed: (job, hint) => performance.now() < (skipUntil.get(hex(job) + hex(hint)) ?? 0),
    failed: (job, error, hint) => {
      if (hint !== undefined) skipUntil.set(hex(job) + hex(hint), performance.now() + skipMs);
      const reported = failed.get(hex(job)) ?? [];
      const isReported = reported.some(
        ({ code, detail }) => code === error.code && detail.url === error.detail.url,
      );
      if (isReported || reported.length >= reportedCountMax) return;
      mark('W58');
      failed.set(hex(job), [...reported, error]);
      lastTrouble = { error, atMs: Date.now() };
      report(error);
    },
    failures: async (job) => {
      const answers = await Promise.all([known(job), ...ask(job)]);
      return answers.flatMap((answer) => answer?.failure ?? []);
    },
    lastTrouble: () => lastTrouble,
  };
}
