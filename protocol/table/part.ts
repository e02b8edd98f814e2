/** What the steps of both table formats share: the limits of a part, its fuel, and its output. */
import { mark } from '../assert.ts';
import { isDue, pause } from '../pace.ts';
import { type AddressedRow, runRows, type StepTally } from './call.ts';
import {
  callBaseFuel,
  type PartOutput,
  type RoundInput,
  roundBytesMax,
} from './encoding/rounds.ts';
import { TableFault, tableFailure } from './failure.ts';
import { type TableWork, writeUnlessEmpty } from './host.ts';
import { byteFuel } from './limits.ts';
import { encodeLines } from './lines.ts';
import { tooLarge } from './messages.ts';
import { lineCountMax, tooManyLines } from './row.ts';

/**
 * The maximum total length of the values that the steps of one part return, in UTF-16 code units. The
 * limit is needed because a short message can produce a long row.
 */
const partLengthMax = 2 * roundBytesMax;

/** `allowed` is the fuel allowance accumulated from the rows and messages so far. */
export type PartTally = StepTally & { allowed: bigint };

export function newPartTally(): PartTally {
  return { sent: [], refused: [], length: 0, made: 0, fuel: 0n, allowed: 2n * callBaseFuel };
}

/** Charges for the bytes that the host handles, and adds what they and the messages allow. */
export function allowWork(
  tally: PartTally,
  round: RoundInput,
  { bytes, messages, eachRows }: Readonly<Record<'bytes' | 'messages' | 'eachRows', number>>,
): void {
  const handled = byteFuel * BigInt(bytes);
  const copied = round.isEdit ? eachRows * (round.each?.length ?? 0) : 0;
  tally.fuel += handled + byteFuel * BigInt(copied);
  tally.allowed += 2n * handled + round.fuel * BigInt(messages);
}

/** Gives the rows their new values, by the program or by an edit. */
export function* stepRows(
  rows: readonly AddressedRow[],
  round: RoundInput,
  tally: PartTally,
): TableWork<void> {
  const check = (): void => {
    checkSize(tally);
    checkFuel(tally);
  };
  if (!round.isEdit) return yield* runRows(rows, round, tally, check);
  for (const row of rows) {
    const last = row.messages.at(-1)!;
    row.value = last.slice(last.indexOf(',') + 1, -1);
    tally.made += row.value.length;
    if (isDue(last.length)) yield pause;
  }
}

export function* writeOutput(tally: PartTally): TableWork<PartOutput> {
  const sent = yield* encodeLines(tally.sent);
  const refused = yield* encodeLines(tally.refused);
  const bytes = sent.length + refused.length;
  checkSize({ ...tally, length: bytes });
  tally.fuel += byteFuel * BigInt(bytes);
  return { sent: yield* writeUnlessEmpty(sent), refused: yield* writeUnlessEmpty(refused), bytes };
}

/**
 * Enforces a part's fuel allowance. Without it, nobody would pay for the extra fuel of each call.
 * @see spec/protocol/table.md Z19
 */
function checkFuel({ fuel, length, allowed }: PartTally): void {
  mark('Z19');
  if (fuel + byteFuel * BigInt(length) > allowed)
    throw new TableFault(
      tableFailure(
        'STEP_OUT_OF_FUEL',
        'calls and their answers take more than their messages have',
      ),
    );
}

export function checkSize({ sent, refused, length, made }: StepTally): void {
  if (Math.max(sent.length, refused.length) > lineCountMax) throw tooManyLines();
  if (length > roundBytesMax)
    throw tooLarge(`a round sends and refuses at most ${roundBytesMax} bytes`);
  if (made > partLengthMax) throw tooLarge('a round makes too many rows in one place');
}
