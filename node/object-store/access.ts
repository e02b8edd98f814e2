/** The access to one store. The client's types refer to it, so it must not depend on those of Node. */
import type { KeySource } from './credentials.ts';
import type { ObjectName } from './names.ts';

/** A store that seats may read. */
export type StoreAccess = {
  readonly prefix: ObjectName;
  /** The address that requests for the prefix go to, with a trailing slash. */
  readonly address: string;
  readonly region: string;
  readonly keys: KeySource;
  /** Accounts whose jobs may use the store, in hexadecimal; null for all accounts. */
  readonly submitters: readonly string[] | null;
  readonly bytesPerJob: number;
  readonly retryPolicy: StoreRetryPolicy;
};

export type StoreRetryPolicy = {
  /** Milliseconds for which a connection may be silent. */
  readonly idleMs: number;
  /** Maximum consecutive attempts without progress, and the first pause, which doubles each time. */
  readonly attempts: number;
  readonly pauseMs: number;
};

/** Tolerates about 10 s of refused requests, or a minute of silence. */
export const defaultRetryPolicy: StoreRetryPolicy = { idleMs: 15_000, attempts: 7, pauseMs: 200 };
