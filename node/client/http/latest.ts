/** Rejects or marks the reads of the latest state whose block is too old, as `block-age.ts` decides. */
import type { Freshness } from '../../api-schema/freshness.ts';
import type { ReportedFreshness, Status } from '../../api-schema/schemas.ts';
import { plainText } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import { type BlockAge, blockAge, type NodeState } from './block-age.ts';
import { isNotFound, nullIfFailed } from './error.ts';
import { nothingProved } from './proved.ts';
import type { Asking, Transport } from './transport.ts';

/** How long a status is reused, in milliseconds, so that a series of reads does not double its requests. */
const statusMsMax = 1_000;

/** The options of a client for old answers. */
export type StaleOptions = {
  /** A verified read fails if its block is older than this, by your clock. Default: 20,000, with slack for the clock. */
  readonly maxAgeMs?: number | undefined;
  /** Called for each read of the latest state that has a `staleWarning`. */
  readonly onStale?: ((warning: string) => void) | undefined;
};

type Dated = { readonly blockTimeMs?: number | undefined };
type Judging = Asking & Pick<StaleOptions, 'maxAgeMs'>;

/** The age that a block has now, against a limit or the default. */
export type AgeOfBlock = (maxAgeMs?: number) => BlockAge;

export type LatestReads = {
  /** Marks a response without a proof, whose time is the node's claim. */
  readonly reported: <T extends ReportedFreshness>(read: Promise<T>, asking?: Asking) => Promise<T>;
  /** Marks a read that claims to be current. @throws ClientError CLIENT_NODE_BEHIND if its block is too old */
  readonly current: <T extends Dated>(
    read: Promise<T>,
    judging: Judging,
  ) => Promise<{ readonly value: T & Freshness; readonly age: AgeOfBlock }>;
  /** Notes a status that was read for another purpose, so that the next read does not ask again. */
  readonly noteStatus: (status: Status) => Status;
  /** Tells `onStale` about the read that the caller has settled on. */
  readonly announce: <T extends Freshness>(freshness: T) => T;
};

/** The key under which a client has its {@link LatestReads}, which are not part of its public type. */
export const latestKey = Symbol('latest');

type StatusSource = {
  readonly url: string;
  readonly status: (asking: Asking) => Promise<Status>;
  readonly [latestKey]?: LatestReads;
};

/** Also accepts a client that a user has written. */
export function latestOf(client: StatusSource): LatestReads {
  const node = { url: client.url, proved: nothingProved() };
  return client[latestKey] ?? latestReads(node, (asking) => client.status(asking));
}

/** {@link LatestReads.current} for a read that is not repeated. */
export async function currentRead<T extends Dated>(
  client: StatusSource,
  read: Promise<T>,
  judging: Judging,
): Promise<T & Freshness> {
  const { current, announce } = latestOf(client);
  return announce((await current(read, judging)).value);
}

function stateOf(status: Status | null): NodeState {
  if (status === null) return { kind: 'unknown' };
  const { sync, reason } = status;
  if (sync !== 'synced') return { kind: sync, code: plainText(reason?.code ?? sync, 64) };
  return { kind: status.catchUp === undefined ? 'synced' : 'catching-up' };
}

export function latestReads(
  { url, proved }: Pick<Transport, 'url' | 'proved'>,
  askStatus: (asking: Asking) => Promise<Status>,
  { maxAgeMs: ownMs, onStale }: StaleOptions = {},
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
  const freshnessAt = (blockTimeMs: number, node: NodeState): Freshness => {
    const { leftMs, reason } = blockAge(proved.sighting, blockTimeMs, node);
    const staleWarning = leftMs > 0 ? null : `the data may be stale: the node ${reason}`;
    return { blockTimeMs, staleWarning };
  };
  const announce: LatestReads['announce'] = (freshness) => {
    if (freshness.staleWarning !== null) onStale?.(freshness.staleWarning);
    return freshness;
  };
  /** A table or machine may be unknown only because the node is behind. */
  const orUnknown = <T>(read: Promise<T>, asking?: Asking): Promise<T> =>
    read.catch(async (error: unknown) => {
      const status = onStale !== undefined && isNotFound(error) && (await recentStatus(asking));
      if (status) announce(freshnessAt(status.final.timeMs, stateOf(status)));
      throw error;
    });
  return {
    announce,
    noteStatus: (status) => {
      last = { status, at: performance.now() };
      return status;
    },
    reported: async (read, asking) => {
      const view = await orUnknown(read, asking);
      const { blockTimeMs, staleWarning } = view;
      if (blockTimeMs === undefined) return view;
      const freshness = staleWarning
        ? { blockTimeMs, staleWarning: plainText(staleWarning, 200) }
        : freshnessAt(blockTimeMs, { kind: 'unknown' });
      return { ...view, ...announce(freshness) };
    },
    current: async (read, judging) => {
      const [value, status] = await Promise.all([orUnknown(read, judging), recentStatus(judging)]);
      const { blockTimeMs = status?.final.timeMs ?? 0 } = value;
      const node = stateOf(status);
      const age: AgeOfBlock = (maxAgeMs) => blockAge(proved.sighting, blockTimeMs, node, maxAgeMs);
      const { leftMs, reason } = age(judging.maxAgeMs ?? ownMs);
      if (!(leftMs > 0)) throw new ClientError({ code: 'CLIENT_NODE_BEHIND', url, reason });
      return { value: { ...value, ...freshnessAt(blockTimeMs, node) }, age };
    },
  };
}
