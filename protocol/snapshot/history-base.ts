/** The history base: the hashes that prove header 0 and all later headers without the older blocks. */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import type { Digest } from '../crypto/hash.ts';
import type { Header } from '../ledger/header.ts';
import { frontierRoot, type ListFrontier, leafHash, listNodeHash } from '../merkle/list.ts';
import { digestBytes } from '../params.ts';

/** The subtree over the heights from `index` 2^`level` on. At level 0, it is stored as a header hash. */
export type HistoryPosition = { readonly level: number; readonly index: number };

export type HistoryBase = {
  readonly frontier: ListFrontier;
  /** In the order of {@link basePositions}. */
  readonly hashes: readonly Digest[];
};

/** The positions of the frontier of `size` heights, widest first. */
export function peakPositions(size: number): readonly HistoryPosition[] {
  const peaks: HistoryPosition[] = [];
  for (let level = 0, rest = size; rest > 0; level++, rest = Math.floor(rest / 2))
    if (rest % 2 === 1) peaks.unshift({ level, index: rest - 1 });
  return peaks;
}

/** The base below a height: the frontier, header 0, and its siblings up to the first peak. */
export function basePositions(height: number): readonly HistoryPosition[] {
  const peaks = peakPositions(height);
  const siblings = Array.from({ length: peaks[0]!.level }, (_, level) => ({ level, index: 1 }));
  return [...peaks, { level: 0, index: 0 }, ...siblings];
}

/**
 * The base below a proved header; null if the bytes are anything else.
 * @see spec/protocol/sync.md Y14
 */
export function readHistoryBase(
  bytes: Uint8Array,
  header: Header,
  genesisHash: Digest,
): HistoryBase | null {
  mark('Y14');
  const positions = basePositions(header.height);
  if (bytes.length !== positions.length * digestBytes) return null;
  const hashes = positions.map(
    (_, at) => bytes.slice(at * digestBytes, (at + 1) * digestBytes) as Digest,
  );
  const nodes = hashes.map((hash, at) => (positions[at]!.level === 0 ? leafHash(hash) : hash));
  const peakCount = peakPositions(header.height).length;
  const frontier = { size: header.height, peaks: nodes.slice(0, peakCount) };
  const firstPeak = nodes.slice(peakCount).reduce((left, right) => listNodeHash(left, right));
  const isProved =
    sameBytes(frontierRoot(frontier), header.historyRoot) &&
    sameBytes(hashes[peakCount]!, genesisHash) &&
    sameBytes(firstPeak, nodes[0]!);
  return isProved ? { frontier, hashes } : null;
}
