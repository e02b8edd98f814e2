/**
 * Applies a long batch of transactions as consecutive orders, which are its *pieces*.
 *
 * A piece is sent only after the one before has succeeded. The batch has one ticket, which names the piece
 * that was sent last. A rerun therefore knows that all earlier lines were applied, and asks only about that piece.
 */
import { assert } from '../../../../protocol/assert.ts';
import { notSmallCode } from '../../../../protocol/table/encoding/orders.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { explainTimeout } from '../order/deadline.ts';
import type { TableSession } from '../session.ts';
import { piecesText } from '../text.ts';
import type { BatchTicket, PiecesDone } from '../write-types.ts';
import { sumOfCosts } from './cost.ts';
import type { WriteFate } from './fate.ts';
import type { TransitionOptions } from './request.ts';
import type { AppliedBatch, AppliedPiece } from './result.ts';

declare module '../../../verifier/tables/error.ts' {
  interface TableErrorDetail {
    /** With TABLE_PARTLY_APPLIED. `applied` has the outcomes of the pieces that this call has seen succeed. */
    readonly pieces?: PiecesDone & { readonly applied: AppliedBatch | null };
  }
}

/** `from` is the number of messages before the piece. */
export type BatchPiece = TableBatch & { readonly from: number };
type PieceCutter = (from: number, countMax?: number) => BatchPiece;

/** The returned function makes the longest piece that begins after `from` messages. */
export function pieceCutter({ bytes, count, lineOf }: TableBatch): PieceCutter {
  const starts = new Uint32Array(count + 1);
  for (let at = 0; at < count; at++) starts[at + 1] = bytes.indexOf(0x0a, starts[at]) + 1;
  return (from, countMax = largeOrderLimits.messages) => {
    const last = Math.min(count, from + countMax);
    let end = from;
    while (end < last && starts[end + 1]! - starts[from]! <= largeOrderLimits.bytes) end++;
    assert(end > from, 'every line fits into an order');
    return {
      from,
      bytes: bytes.subarray(starts[from], starts[end]),
      count: end - from,
      lineOf: (line) => lineOf(from + line),
    };
  };
}

type PiecesRequest = Pick<TransitionOptions, 'onProgress' | 'onPiece'> & {
  readonly batch: TableBatch;
  /** The ticket of an interrupted call. */
  readonly earlier: BatchTicket | undefined;
  readonly fate: WriteFate;
  /** Continues from the ticket, if there is one. Keeps `fate` up to date for the piece. */
  readonly send: (piece: BatchPiece, ticket: BatchTicket | undefined) => Promise<AppliedBatch>;
};

/** @throws TableError TABLE_PARTLY_APPLIED, or the error of a first piece that had no effect */
export async function applyInPieces(
  session: Pick<TableSession, 'node'>,
  { batch, earlier, fate, send, onProgress, onPiece }: PiecesRequest,
): Promise<AppliedBatch> {
  const cut = pieceCutter(batch);
  const parts: AppliedPiece[] = [];
  let piece = cut(earlier?.piece?.from ?? 0, earlier?.piece?.count);
  let countMax: number | undefined;
  for (let ticket = earlier; ; ticket = undefined) {
    fate.beginPiece(piece.from, { hasTicket: ticket !== undefined });
    const appliedThrough = piece.from === 0 ? null : batch.lineOf(piece.from);
    const openThrough = piece.lineOf(piece.count);
    try {
      onProgress?.({ stage: 'piece', appliedThrough, openThrough });
      const lines = { first: piece.lineOf(1), last: openThrough };
      const part = { ...(await send(piece, ticket)), from: piece.from, lines };
      await onPiece?.(part);
      parts.push(part);
    } catch (error) {
      const isTooHeavy =
        !fate.mayPieceBeApplied && error instanceof TableError && error.code === notSmallCode;
      if (isTooHeavy && piece.count > 1) {
        countMax = Math.ceil(piece.count / 2);
        piece = cut(piece.from, countMax);
        continue;
      }
      if (!fate.mayBeApplied) throw error;
      const done = { appliedThrough, openThrough: fate.mayPieceBeApplied ? openThrough : null };
      const applied = parts.length === 0 ? null : joined(parts);
      const cause = await explainTimeout(session.node, error);
      const message = `${piecesText(done)}. The batch stopped because of this error: ${cause instanceof Error ? cause.message : cause}`;
      throw new TableError(
        'TABLE_PARTLY_APPLIED',
        message,
        { line: piece.lineOf(1), pieces: { ...done, applied } },
        { cause },
      );
    }
    const next = piece.from + piece.count;
    if (next === batch.count) return joined(parts);
    piece = cut(next, countMax);
  }
}

function joined(parts: readonly AppliedPiece[]): AppliedBatch {
  const { order: _order, from: _from, lines: _lines, ...last } = parts.at(-1)!;
  const sum = (field: 'messages' | 'refused'): number =>
    parts.reduce((all, part) => all + part[field], 0);
  const costs = parts.map(({ cost }) => cost);
  const unlisted = parts.filter(({ refusals }) => refusals === null).map(({ lines }) => lines);
  return {
    ...last,
    messages: sum('messages'),
    refused: sum('refused'),
    refusals: parts.flatMap(({ refusals }) => refusals ?? []),
    replies: parts.flatMap(({ replies }) => replies ?? []),
    cost: costs.every((cost) => cost !== null) ? sumOfCosts(costs) : null,
    pieces: { count: parts.length, firstLine: parts[0]!.lines.first, unlisted },
  };
}
