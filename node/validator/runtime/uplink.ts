/** Measures how fast this node can send a job's input to the seats, for the job's deadlines. */
import { mark } from '../../../protocol/assert.ts';
import { turns } from '../../base/async.ts';
import type { Network } from '../../base/interfaces.ts';
import { shuffled } from '../network/requests/relay.ts';
import { isRoute } from '../network/requests/route.ts';

/** Beyond this number, seats are assumed to fetch the input from each other. */
const probedCountMax = 8;
/** The probe for each seat, as a share of the input. A short probe underestimates a fast line. */
const probeShare = 1 / 128;
const probeBytes = { min: 64 * 1024, max: 32 * 1024 * 1024 };
/** A measurement is reused for this long, unless a probe this many times larger is due. */
const reusedMs = 60_000;
const reusedFactor = 4;
/** A seat that pretends to be slow can lengthen deadlines at most by this factor. */
const belowMedianMax = 8;

/**
 * The bytes per millisecond that reach the slowest seat while all of them receive. Null if no seat
 * responds. Near seats count too, because a short line can be slow.
 */
export type UplinkMeter = (inputBytes: number) => Promise<number | null>;

/** @see spec/protocol/network.md W105 */
export function uplinkMeter(
  network: Pick<Network, 'line'>,
  seatsOfPeers: () => Promise<ReadonlyMap<string, string>>,
): UplinkMeter {
  const { exclusive } = turns();
  let last = { untilMs: 0, bytes: 0, rate: 0 };
  const measure = async (bytes: number): Promise<number | null> => {
    if (performance.now() < last.untilMs && bytes < reusedFactor * last.bytes) return last.rate;
    // A seat counts once, however many peer ids it has.
    const direct = [...(await seatsOfPeers())].filter(([peer]) => !isRoute(peer));
    const peers = new Map(direct.map(([peer, seat]) => [seat, peer])).values();
    const probes = shuffled([...peers])
      .flatMap((peer) => network.line?.(peer) ?? [])
      .slice(0, probedCountMax)
      .map((line) => line.probe(bytes));
    const rates = (await Promise.all(probes)).filter((rate) => rate > 0).sort((a, b) => a - b);
    if (rates.length === 0) return null;
    mark('W105');
    const rate = Math.max(rates[0]!, rates[Math.floor(rates.length / 2)]! / belowMedianMax);
    last = { untilMs: performance.now() + reusedMs, bytes, rate };
    return rate;
  };
  return async (inputBytes) => {
    if (network.line === undefined) return null;
    const bytes = Math.max(Math.ceil(inputBytes * probeShare), probeBytes.min);
    return exclusive('probe', () => measure(Math.min(bytes, probeBytes.max)));
  };
}
