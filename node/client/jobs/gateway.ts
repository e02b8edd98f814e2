/** The operations that a submitter needs of a network, on top of the HTTP client. */

import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { jobId, type SignedJob } from '../../../protocol/job/job.ts';
import { type Genesis, networkId } from '../../../protocol/ledger/genesis.ts';
import {
  type JobRecord,
  type JobState,
  jobStates,
  recordCodec,
} from '../../../protocol/ledger/job-record.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import type { NonceFate } from '../../../protocol/receipt/state/expiry-proof.ts';
import type { JobView } from '../../api-schema/schemas.ts';
import type { StoreFailureView } from '../../api-schema/store-views.ts';
import type { Files, StoredPlace } from '../../base/interfaces.ts';
import { plainText } from '../../base/text.ts';
import { encodePlaces, type StoreCause } from '../../object-store/places.ts';
import { ClientError } from '../../program/error.ts';
import { provedFate, provedValue } from '../accounts/fate.ts';
import { awaitChainTime } from '../http/catch-up.ts';
import { ApiError, malformed, nullIfNotFound } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { checkLiveRules } from '../http/live-rules.ts';
import { type Retrier, retryStreamWhileDown, retryWhileDown } from '../http/retry.ts';

/** A job as one node reports it: provisional until the job has ended, and never verified. */
export type JobSnapshot = {
  readonly state: 'pending' | 'cancelled' | JobState;
  /** Height of the final block that this snapshot is based on. */
  readonly at: number;
  /** Whether the job has ended. */
  readonly ended: boolean;
  readonly includedHeight: number | null;
  readonly lanes: NonNullable<JobView['provisional']>['lanes'];
  /** The error bound so far, formatted; null until there is one. */
  readonly bound: string | null;
};

/** The current status of a network, as one node reports it. */
export type NetworkStatus = {
  readonly height: number;
  /** Time of the last final header, in milliseconds since 1970. */
  readonly timeMs: number;
  /** Seats that were heard from recently. `quorum` is the number of seats that a quorum needs. */
  readonly heard: readonly number[];
  readonly seats: number;
  readonly quorum: number;
};

/** The block on which a job is anchored. */
export type Anchor = {
  readonly height: number;
  readonly hash: Uint8Array;
  readonly timeMs: number;
  /** The current minimum fee for a job. */
  readonly leastFee: bigint;
  /** The node's estimate of how long the pending work will take. */
  readonly backlogMs?: number | undefined;
};

/**
 * A submitter's interface to a network, through a node in this process or over HTTP. Every asynchronous
 * operation takes a signal, rejects with its reason, and also ends without it.
 */
export type Gateway = {
  readonly genesis: Genesis;
  readonly network: Uint8Array;
  /** The number of seats when the gateway was opened. */
  readonly seats: number;
  /** Waits while chain time catches up with the clock. See {@link awaitChainTime}. */
  readonly anchor: (signal: AbortSignal, isResubmission?: boolean) => Promise<Anchor>;
  /** See {@link Client.uplink}. */
  readonly uplink?: (inputBytes: number, signal: AbortSignal) => Promise<number | null>;
  /** Uploads a blob. Bytes that the node already has are not sent again. */
  readonly putBlob: (bytes: Uint8Array, signal: AbortSignal) => Promise<Cid>;
  /** Like `putBlob`, for many blobs of at most {@link smallBlobBytesMax} bytes each. */
  readonly putBlobs: (blobs: readonly Uint8Array[], signal: AbortSignal) => Promise<readonly Cid[]>;
  readonly putList: (entries: readonly Uint8Array[], signal: AbortSignal) => Promise<Cid>;
  /** Maximum number of concurrent uploads. */
  readonly putsAtOnce: number;
  /** Returns the path of a file that holds exactly this blob, for the sandbox to run or read. */
  readonly file: (cid: Cid, signal: AbortSignal) => Promise<string>;
  /** Returns the blobs that must be uploaded. The node retains the others as if just uploaded. */
  readonly lacking: (cids: readonly Cid[], signal: AbortSignal) => Promise<readonly Cid[]>;
  /** Why the node would not read these objects for this account; null if it would. */
  readonly storeRefusal: (
    urls: readonly string[],
    submitter: Uint8Array,
    signal: AbortSignal,
  ) => Promise<string | null>;
  /** Uploads the locations of items in object stores: one per item, null for uploaded items. */
  readonly putPlaces: (
    places: readonly (StoredPlace | null)[],
    signal: AbortSignal,
  ) => Promise<Cid>;
  /** @param places - The result of `putPlaces`. @throws ClientError JOB_REFUSED */
  readonly submit: (signed: SignedJob, signal: AbortSignal, places?: Cid) => Promise<void>;
  /** Why seats could not read the job's objects; null if it uses no store or no seat reports a failure. */
  readonly storeFailure: (job: Uint8Array, signal: AbortSignal) => Promise<string | null>;
  /** The current snapshot of a job; null if the node does not know the job. */
  readonly look: (job: Uint8Array, signal: AbortSignal) => Promise<JobSnapshot | null>;
  /** Streams snapshots of a job until it has ended. */
  readonly sightings: (job: Uint8Array, signal: AbortSignal) => AsyncIterable<JobSnapshot>;
  readonly pulse: (signal: AbortSignal) => Promise<NetworkStatus>;
  /** The job's record in the state (not verified); null if the job was not ordered. */
  readonly record: (job: Uint8Array, signal: AbortSignal) => Promise<JobRecord | null>;
  /** The job's record in some final state; null if the node proves none. */
  readonly provedRecord: (job: Uint8Array, signal: AbortSignal) => Promise<JobRecord | null>;
  /** Waits for the job's deadline, and returns whether a block included it; null without a proof. */
  readonly provedFate: (signed: SignedJob, signal: AbortSignal) => Promise<NonceFate | null>;
  readonly receipt: (job: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;
};

/** Concurrent uploads: enough to hide the round trip, and few enough to hold in memory. */
const putsAtOnce = 6;

export type RemoteOptions = {
  /** Stores the blobs that are downloaded again for the measurement. */
  readonly files: Pick<Files, 'write'>;
  readonly signal: AbortSignal;
  /** The account whose jobs the uploads are for. */
  readonly submitter?: () => Uint8Array;
  /** The name under which the node lists the submitted jobs. */
  readonly jobName?: string | undefined;
  /** Retry policy for node outages while a submitted job is followed. Default: no retries. */
  readonly retryPolicy?: Omit<Retrier, 'signal'>;
};

/**
 * Opens a gateway to a node's network. The genesis is fetched once and must match the network id that
 * the node reports.
 * @throws ApiError, ClientError, OutdatedRulesError; the signal's reason
 */
export async function remoteGateway(
  client: Client,
  { files, signal, jobName, submitter, retryPolicy = { awayMs: 0 } }: RemoteOptions,
): Promise<Gateway> {
  const [status, genesis] = await Promise.all([
    client.status({ signal }),
    client.genesis({ signal }),
  ]);
  const network = networkId(genesis);
  if (hex(network) !== status.network)
    throw new ClientError({
      code: 'CLIENT_OTHER_NETWORK',
      said: status.network,
      found: hex(network),
    });
  checkLiveRules(status);
  const uploading = (signal: AbortSignal) => ({
    signal,
    ifLacking: true,
    submitter: submitter?.(),
  });
  const placed = new Set<string>();
  const retrier = (signal: AbortSignal): Retrier => ({ ...retryPolicy, signal });
  const source = (signal: AbortSignal) => ({ node: client, genesis, retrier: retrier(signal) });
  return {
    genesis,
    network,
    seats: status.seats,
    anchor: async (signal, isResubmission) => {
      const basis = { genesis, status: await client.status({ signal }), isResubmission };
      const { final, leastFee, backlogMs } = await awaitChainTime(client, basis, retrier(signal));
      const { height, hash, timeMs } = final;
      return { height, hash: unhex(hash)!, timeMs, leastFee: BigInt(leastFee), backlogMs };
    },
    uplink: async (bytes, signal) => (await client.uplink?.(bytes, { signal })) ?? null,
    putBlob: (bytes, signal) => client.putBlob(bytes, uploading(signal)),
    putBlobs: (blobs, signal) => client.putBlobs(blobs, uploading(signal)),
    putList: (entries, signal) => client.putList(entries, uploading(signal)),
    lacking: (cids, signal) => client.lacking(cids, uploading(signal)),
    storeRefusal: (urls, submitter, signal) => client.storeRefusal(urls, submitter, { signal }),
    putPlaces: async (places, signal) => {
      const pages: Cid[] = [];
      for (const page of encodePlaces(places))
        pages.push(await client.putBlob(page, uploading(signal)));
      return client.putList(pages, uploading(signal));
    },
    storeFailure: async (job, signal) =>
      placed.has(hex(job)) ? failureText(await client.storeFailures(hex(job), { signal })) : null,
    putsAtOnce,
    file: (cid, signal) => files.write(client.getBlob(cid, { signal })),
    submit: async (signed, signal, places) => {
      const accepted = await client.submit(signed, { signal, name: jobName, places });
      if (places !== undefined) placed.add(accepted.id);
      if (accepted.id !== hex(jobId(signed.job)))
        throw malformed(
          client.url,
          `it acknowledged job ${accepted.id} instead of the submitted job`,
        );
    },
    look: async (job, signal) => {
      const view = await client.job(hex(job), { signal }).catch(nullIfUnknown);
      return view === null ? null : seenJob(view);
    },
    sightings: async function* (job, signal) {
      const open = () => client.events(hex(job), { signal });
      for await (const event of retryStreamWhileDown(open, retrier(signal)))
        yield seenJob(event.job);
    },
    pulse: async (signal) => {
      const { final, heard, seats, quorum } = await client.status({ signal });
      return { height: final.height, timeMs: final.timeMs, heard, seats, quorum };
    },
    record: async (job, signal) => {
      const key = stateKeys.job(job);
      const entry = await retryWhileDown(() => client.state(key, { signal }), retrier(signal));
      if (!sameBytes(unhex(entry.key) ?? key, key) || entry.value === null) return null;
      const record = tryDecode(recordCodec, unhex(entry.value)!);
      if (record === null) throw malformed(client.url, 'its record of the job cannot be decoded');
      return record;
    },
    provedRecord: async (job, signal) => {
      const value = await provedValue(source(signal), stateKeys.job(job));
      return value && tryDecode(recordCodec, value);
    },
    provedFate: ({ job: { submitter: account, nonce, includeByMs: latestMs } }, signal) =>
      provedFate(source(signal), { account, nonce, latestMs }),
    receipt: (job, signal) =>
      retryWhileDown(() => client.receipt(hex(job), { signal }), retrier(signal)),
  };
}

const causeTexts: Readonly<Record<StoreCause, string>> = {
  'not-allowed': 'is not allowed by [[stores]] for this account and a job of this size',
  denied: 'was denied by its store: credentials are wrong or have expired',
  unreachable:
    'could not be downloaded: the store failed, redirected, or does not support range requests',
  changed: 'has changed or is gone',
};

/** Describes each cause with one example object; null if no seat reports a failure. */
function failureText(failures: readonly StoreFailureView[]): string | null {
  const texts = Object.entries(causeTexts).flatMap(([cause, text]) => {
    const found = failures.filter((failure) => failure.cause === cause);
    const seats = found.length === 1 ? '1 seat' : `${found.length} seats`;
    return found.length === 0 ? [] : [`${plainText(found[0]!.url, 300)} ${text} (${seats})`];
  });
  return texts.length === 0 ? null : texts.join('; ');
}

/** Converts a node's view of a job to a snapshot. */
export function seenJob(view: JobView): JobSnapshot {
  const { provisional } = view;
  return {
    state: view.state,
    at: view.at,
    ended: isEnd(view),
    includedHeight: view.includedHeight,
    lanes: provisional?.lanes ?? [],
    bound: provisional === null || provisional.lanes.length === 0 ? null : provisional.bound,
  };
}

/** Whether a job has ended: settled, failed, expired or voided. */
export function isEnd({ state }: Pick<JobView, 'state'>): boolean {
  return (jobStates.slice(2) as readonly string[]).includes(state);
}

function nullIfUnknown(error: unknown): null {
  // A node that lacks history cannot rule out that the job has run.
  if (error instanceof ApiError && error.code === 'HISTORY_NOT_KEPT') throw error;
  return nullIfNotFound(error);
}
