/** Sends the keys that need `$migrate` in small transactions, between which other writers have their turn. */
import { quoted, utf8Length } from '../../../protocol/table/row.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import type { SentCall } from '../typed/access.ts';

/** A row with three indexes takes up to eight of a transaction's 1,024 keys. */
const pieceKeyCountMax = 120;
/** A message has up to 16 KiB. */
const pieceBytesMax = 15_000;
/** Other writers wait for at most this many pieces. A repair in place changes no index, and writes only its row. */
const sentPieceCountMax = { any: 4, inPlace: 8 } as const;

export type RepairKind = keyof typeof sentPieceCountMax;
export type SendRepair = (
  line: TableMessage,
) => Promise<Pick<SentCall, 'cause' | 'refusal' | 'reply' | 'version'>>;
export type FailedRepair = { readonly key: string; readonly reason: string };

/**
 * The keys from a position on that fit into one message.
 * @param values - The JSON of the keys' rows. With it, the message's fuel has to cover at most a page of rows.
 */
export function firstKeys(
  keys: readonly string[],
  from: number,
  values?: ReadonlyMap<string, string>,
): readonly string[] {
  let bytes = 0;
  const fits = (key: string): boolean => {
    bytes += utf8Length(quoted(key)) + 1 + (values?.get(key)?.length ?? 0) / 4;
    return bytes <= pieceBytesMax;
  };
  return keys.slice(from, from + pieceKeyCountMax).filter(fits);
}

/**
 * A piece that fails is sent again in halves, because it may exceed a limit, or have one bad row.
 * Returns the first key that fails alone, and sends no further pieces after it.
 */
export async function sendRepairs(
  send: SendRepair,
  keys: readonly string[],
  kind: RepairKind = 'any',
  onProgress: (done: number) => void = () => {},
): Promise<FailedRepair | null> {
  const halves: (readonly string[])[] = [];
  let next = 0;
  let done = 0;
  const nextPiece = (): readonly string[] => {
    if (halves.length > 0) return halves.pop()!;
    const piece = firstKeys(keys, next);
    next += piece.length;
    return piece;
  };
  while (done < keys.length) {
    const pieces = Array.from({ length: sentPieceCountMax[kind] }, nextPiece).filter(
      (piece) => piece.length > 0,
    );
    const outcomes = await Promise.all(pieces.map((message) => send({ key: '$migrate', message })));
    for (const [at, piece] of pieces.entries()) {
      const { refusal, cause } = outcomes[at]!;
      const middle = piece.length >> 1;
      if (cause === null) done += piece.length;
      else if (piece.length > 1) halves.push(piece.slice(middle), piece.slice(0, middle));
      else return { key: piece[0]!, reason: refusal || cause };
    }
    onProgress(done);
  }
  return null;
}
