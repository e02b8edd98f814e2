/** Shares a gateway among concurrent jobs, within the number of requests that a node serves at once. */
import { semaphore } from '../../base/async.ts';
import type { Gateway } from './gateway.ts';

/** Runs work once fewer than `countMax` other calls are running. */
export type Limit = <T>(signal: AbortSignal, work: () => Promise<T>) => Promise<T>;

export function limit(countMax: number): Limit {
  const slots = semaphore(countMax);
  return async (signal, work) => {
    const release = await slots.take(signal);
    return work().finally(release);
  };
}

/** A node refuses further requests of these kinds, and each refusal would delay a job by a second. */
export function limitedGateway(gateway: Gateway): Gateway {
  const blobs = limit(gateway.putsAtOnce);
  const lists = limit(2);
  const receipts = limit(2);
  return {
    ...gateway,
    get rules() {
      return gateway.rules;
    },
    putBlob: (bytes, signal) => blobs(signal, () => gateway.putBlob(bytes, signal)),
    putBlobs: (all, signal) => blobs(signal, () => gateway.putBlobs(all, signal)),
    putList: (entries, signal) => lists(signal, () => gateway.putList(entries, signal)),
    putPlaces: (places, signal) => lists(signal, () => gateway.putPlaces(places, signal)),
    receipt: (job, signal) => receipts(signal, () => gateway.receipt(job, signal)),
  };
}
