// Goal: a batch in pieces applies each line once and in order, and each error says exactly how far it came.
// Method: a model of a table that fails at random, with reruns from the ticket until the batch is complete.
import { expect, test } from 'vitest';
import { WriteFate } from '../../../../node/client/tables/batches/fate.ts';
import { applyInPieces } from '../../../../node/client/tables/batches/pieces.ts';
import type { AppliedBatch } from '../../../../node/client/tables/batches/result.ts';
import type { BatchTicket } from '../../../../node/client/tables/write-types.ts';
import { oneBatch } from '../../../../node/verifier/tables/batch.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { chance } from '../../../simulation/random.ts';

const lineCount = 300;
/** Line 1 is a header, as in a CSV file. */
const allLines = Array.from({ length: lineCount }, (_, at) => at + 2);

test.each([1, 2, 3, 4])('seed %i: reruns after every kind of failure', async (seed) => {
  const random = chance(seed, 'pieces');
  const batch = (await oneBatch(
    allLines.map((line) => ({ key: `${line}`, line, message: 'é'.repeat(random.below(3_000)) })),
  ))!;
  const applied: number[] = [];
  const codes = new Set<string>();
  let stored: BatchTicket | undefined;
  let fate: WriteFate;
  const send: Parameters<typeof applyInPieces>[1]['send'] = async (piece, ticket) => {
    const lines = linesOfBytes(piece.bytes).map((line) => Number(textAt(line)));
    const result = { messages: piece.count, refused: 0, refusals: [], replies: [], cost: null };
    expect(piece.bytes.length).toBeLessThanOrEqual(largeOrderLimits.bytes);
    expect(piece.lineOf(1)).toBe(lines[0]);
    if (ticket?.tag === 'applied') return result as unknown as AppliedBatch;
    const end = ['TABLE_NOT_SMALL', 'TABLE_BUDGET', 'lost before', 'lost after'][random.below(12)];
    const isApplied = end === undefined || end === 'lost after';
    if (isApplied) applied.push(...lines);
    const { from, count } = piece;
    stored = {
      table: '',
      tag: isApplied ? 'applied' : '',
      since: 0,
      latestMs: 0,
      piece: { from, count },
    };
    fate.ruleOutOtherCalls();
    await fate.beforeSend(`${from}/${count}`, () => {});
    if (end?.startsWith('TABLE_')) fate.ruleOutAttempt();
    if (end !== undefined) throw new TableError(end, end);
    return result as unknown as AppliedBatch;
  };
  for (let run = 0; run < lineCount; run++) {
    fate = new WriteFate({ hasId: false });
    const error = await applyInPieces(
      { node: null as never },
      { batch, earlier: stored, fate, send },
    ).then(
      () => null,
      (thrown: TableError) => thrown,
    );
    if (error === null) break;
    expect(error).toBeInstanceOf(TableError);
    codes.add(error.code);
    const { appliedThrough = null, openThrough = null } = error.detail.pieces ?? {};
    expect([appliedThrough, openThrough ?? appliedThrough]).toContain(applied.at(-1) ?? null);
    expect(fate.mayBeApplied).toBe((appliedThrough ?? openThrough) !== null);
  }
  expect(applied).toEqual(allLines);
  expect(codes).toContain('TABLE_PARTLY_APPLIED');
});

test('a piece without outcomes does not hide those of the others', async () => {
  const batch = (await oneBatch(new Array(12).fill({ key: 'a', message: 'x'.repeat(12_000) })))!;
  const send: Parameters<typeof applyInPieces>[1]['send'] = async ({ from }) => {
    const outcomes = from === 4 ? null : [{ line: from + 1 }];
    return { refusals: outcomes, replies: outcomes, cost: null } as unknown as AppliedBatch;
  };
  const request = { batch, earlier: undefined, fate: new WriteFate({ hasId: false }), send };
  expect(await applyInPieces({ node: null as never }, request)).toMatchObject({
    refusals: [{ line: 1 }, { line: 9 }],
    replies: [{ line: 1 }, { line: 9 }],
    pieces: { count: 3, unlisted: [{ first: 5, last: 8 }] },
  });
});
