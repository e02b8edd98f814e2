/**
 * Divides the download of a lane's items among its seats, so that each item leaves the origin once.
 *
 * The *partners* are the other seats of the lane. Each item is assigned to one seat, which fetches it
 * from the job's origin, and the others fetch it from that seat. The assignment ranks the seats by a
 * hash, so no two seats wait for each other, even if they are connected to different partners.
 * @see spec/protocol/network.md W104
 */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, unhex } from '../../../../protocol/bytes.ts';
import { awakeMs } from '../../../base/awake.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import type { Network } from '../../../base/interfaces.ts';
import { isRoute } from '../../network/requests/route.ts';
import { receivedFrom } from '../../network/requests/silence.ts';

/** A partner may lag by this many milliseconds, plus the time that the job declares for an item. */
const lagMsMax = 2_000;
/** Fewer bytes do not count as progress, because the answer `absent` has bytes too. */
const progressBytesMin = 4_096;

export type PartnerDeps = {
  readonly network: Pick<Network, 'line'>;
  readonly origin: string;
  readonly ownKey: Uint8Array;
  /** The key of each partner, by peer. */
  readonly partners: ReadonlyMap<string, Hex>;
  /** The times that the job declares for one item and for the lane. */
  readonly itemMs: number;
  readonly laneMs: number;
};

export type LanePartners = {
  /** The peer from which to fetch an item: a partner, or the origin. */
  readonly sourceOf: (cid: Uint8Array) => string;
  /** Starts to wait for an item of a source. The result says whether to keep waiting. */
  readonly waitFor: (source: string) => () => boolean;
};

export function lanePartners(deps: PartnerDeps): LanePartners {
  const { network, origin, ownKey, itemMs, laneMs } = deps;
  const sources = new Map([[origin, ownKey]]);
  for (const [peer, key] of deps.partners)
    if (peer !== origin && !isRoute(peer)) sources.set(peer, unhex(key)!);
  const late = new Set<string>();
  /** Half of the commit window, which leaves time to fetch the rest from the origin. */
  const untilMs = performance.now() + lagMsMax + laneMs;

  const sourceOf: LanePartners['sourceOf'] = (cid) =>
    [...sources]
      .map(([peer, key]) => ({ peer, rank: hex(nativeSha256(concatBytes(key, cid))) }))
      .reduce((best, one) => (one.rank < best.rank ? one : best)).peer;

  const waitFor: LanePartners['waitFor'] = (source) => {
    if (source === origin) return () => false;
    mark('W104');
    // While our own items are arriving, those of the partner probably are too.
    const received = (): number => receivedFrom(network, origin) + receivedFrom(network, source);
    let progress = { bytes: received(), atMs: awakeMs() };
    return () => {
      const now = awakeMs();
      if (received() - progress.bytes >= progressBytesMin)
        progress = { bytes: received(), atMs: now };
      const isStalled = now > progress.atMs + lagMsMax + itemMs;
      // The commit window runs on during a pause of this node.
      if (isStalled || performance.now() > untilMs) late.add(source);
      return !late.has(source);
    };
  };
  return { sourceOf, waitFor };
}
