/** Adds the block's time to each read of the latest state, and a warning if the read may be stale. */
import { type Freshness, freshnessOf } from '../../api-schema/freshness.ts';
import type { ReportedFreshness, Status } from '../../api-schema/schemas.ts';
import { plainText } from '../../base/text.ts';
import { isNotFound, nullIfFailed } from './error.ts';
import type { Asking } from './transport.ts';

/** How long a status is reused, in milliseconds, so that a series of reads does not double its requests. */
const statusMsMax = 1_000;

export type LatestReads = {
  /** For a response without a proof, whose time is the node's claim. */
  readonly reported: <T extends ReportedFreshness>(read: Promise<T>, asking?: Asking) => Promise<T>;
  /** For a read that takes its time from a verified proof. */
  readonly proved: <T extends Pick<Freshness, 'blockTimeMs'>>(
    read: Promise<T>,
    asking?: Asking,
  ) => Promise<T & Freshness>;
};

/** The key under which a client has its {@link LatestReads}, which are not part of its public type. */
export const latestKey = Symbol('latest');

type StatusSource = {
  readonly status: (asking: Asking) => Promise<Status>;
  readonly [latestKey]?: LatestReads;
};

/** Also accepts a client that a user has written. */
export function latestOf(client: StatusSource): LatestReads {
  return client[latestKey] ?? latestReads((asking) => client.status(asking));
}

export function latestReads(
  askStatus: (asking: Asking) => Promise<Status>,
  onStale?: (warning: string) => void,
): LatestReads {
  let last: { readonly status: Status | null; readonly at: number } | undefined;
  const recentStatus = async ({ signal }: Asking = {}): Promise<Status | null> => {
    if (last === undefined || performance.now() - last.at > statusMsMax)
      last = {
        status: await askStatus({ signal }).catch(nullIfFailed(signal)),
        at: performance.now(),
      };
    return last.status;
  };
  const announced = (freshness: Freshness): Freshness => {
    if (freshness.staleWarning !== null) onStale?.(freshness.staleWarning);
    return freshness;
  };
  /** A table or machine may be unknown only because the node is behind. */
  const orUnknown = <T>(read: Promise<T>, asking?: Asking): Promise<T> =>
    read.catch(async (error: unknown) => {
      const status = onStale !== undefined && isNotFound(error) && (await recentStatus(asking));
      if (status) announced(freshnessOf(status.final.timeMs, status));
      throw error;
    });
  return {
    reported: async (read, asking) => {
      const view = await orUnknown(read, asking);
      const { blockTimeMs, staleWarning } = view;
      if (blockTimeMs === undefined) return view;
      const freshness = staleWarning
        ? { blockTimeMs, staleWarning: plainText(staleWarning, 200) }
        : freshnessOf(blockTimeMs, null);
      return { ...view, ...announced(freshness) };
    },
    proved: async (read, asking) => {
      const [value, status] = await Promise.all([orUnknown(read, asking), recentStatus(asking)]);
      return { ...value, ...announced(freshnessOf(value.blockTimeMs, status)) };
    },
  };
}
