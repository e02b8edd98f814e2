/** Generates the vectors for the sums of an exchange. They depend on neither the engine nor the planner. */
import { createHash } from 'node:crypto';
import { checkExchange } from '../../../node/engines/sql/stages/check.ts';
import { addSums, type PieceSum, sumDigest } from '../../../node/engines/sql/stages/exchange.ts';
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';

const words = (...numbers: number[]): Uint8Array =>
  new Uint8Array(Uint32Array.from(numbers).buffer);
const blake2b = (...parts: Uint8Array[]): Uint8Array =>
  createHash('blake2b512').update(joinBytes(parts)).digest();

/** The sum of one element by I8. Only the engine hashes pieces, and a test compares it with this. */
export function elementSum(tag: number, content: Uint8Array): PieceSum {
  const blocks = Array.from({ length: 64 }, (_, block) =>
    blake2b(blake2b(content), words(tag, block)),
  );
  return { words: new Uint32Array(joinBytes(blocks).buffer), count: 1n };
}

/** Each character stands for a piece that consists of this one byte. */
const piecesSum = (pieces: string): PieceSum =>
  addSums([...pieces].map((piece) => elementSum(1, utf8(piece))));

/** `extraRead` and `extraWritten` are added to the counts, as 2^32 copies of a piece would be. */
const lane = (
  read: string,
  partitions: number[],
  written = 'x',
  extraRead = 0,
  extraWritten = 0,
) => ({ read, partitions, written, extraRead, extraWritten });
type LaneCase = ReturnType<typeof lane>;

const exchange = (name: string, ...lanes: LaneCase[]) => ({
  name,
  sources: ['ab', 'cc'],
  partitionsRead: 2,
  lanes,
});

export const exchangeCases = [
  exchange('honest', lane('ac', [0]), lane('cb', [1], 'y')),
  exchange('honest, packed differently', lane('cbca', [1, 0], 'yx'), lane('', [], '')),
  exchange('a piece left out', lane('ac', [0]), lane('b', [1])),
  exchange('a piece doubled', lane('aac', [0]), lane('cb', [1])),
  exchange('a piece changed', lane('dc', [0]), lane('cb', [1])),
  exchange('one piece in place of another', lane('aa', [0]), lane('cb', [1])),
  exchange('a partition left out', lane('abcc', [0])),
  exchange('a partition in two items', lane('ac', [0]), lane('cb', [0, 1])),
  exchange('one partition in place of another', lane('ac', [0]), lane('cb', [0])),
  exchange('2^32 more copies of a piece', lane('abcc', [0, 1], 'x', 2 ** 32)),
  exchange('a count that is one too high', lane('abcc', [0, 1], 'x', 1)),
  exchange('honest, with 2^24 pieces written', lane('abcc', [0, 1], '', 0, 2 ** 24)),
  exchange('more than 2^24 pieces written', lane('abcc', [0, 1], 'x', 0, 2 ** 24)),
];

function laneValue({ read, partitions, written, extraRead, extraWritten }: LaneCase): Uint8Array {
  const encoded = (sum: PieceSum, extra: number): Uint8Array[] =>
    [sum.words, BigUint64Array.of(sum.count + BigInt(extra))].map(
      ({ buffer }) => new Uint8Array(buffer),
    );
  const all = addSums([piecesSum(read), ...partitions.map((one) => elementSum(2, words(one)))]);
  return joinBytes([
    Uint8Array.of(0),
    ...encoded(all, extraRead),
    ...encoded(piecesSum(written), extraWritten),
  ]);
}

/** The digest of the sum that the stage wrote; null if the exchange is refuted. */
export function exchangeVector({
  sources,
  partitionsRead,
  lanes,
}: (typeof exchangeCases)[number]): string | null {
  const written = checkExchange(
    addSums(sources.map(piecesSum)),
    partitionsRead,
    lanes.map(laneValue),
  );
  return typeof written === 'string' ? null : sumDigest(written);
}
