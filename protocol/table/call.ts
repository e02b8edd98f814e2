/** One call of a table's program: builds its input lines and interprets its output. */
import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import type { StepReply } from '../execution/step.ts';
import { isDue, type Paced, pause } from '../pace.ts';
import { fuelCallMax } from '../params.ts';
import { canonicalPair, canonicalValue } from './canonical.ts';
import { callBaseFuel, type RoundTerms } from './encoding/rounds.ts';
import { TableFault, tableFailure, tableReasonLengthMax } from './failure.ts';
import type { TableWork } from './host.ts';
import { byteFuel } from './limits.ts';
import { decodeLines } from './lines.ts';
import { blaming, bytesOfLines, InvalidRow, parseTuple } from './row.ts';

/**
 * A call takes no more messages once it has this many, or once its lines total this many UTF-16 units.
 */
const callMessageCountMax = 1_024;
const callLengthMax = 256 * 1024;

/** A row that has messages. */
export type AddressedRow = {
  readonly key: string;
  /** The key and the value as JSON. The value changes with each call. */
  readonly name: string;
  value: string;
  /** Each is `[from, message]`, in the order in which the row receives them. */
  readonly messages: readonly string[];
};

/** What the steps of a part have output and used so far. */
export type StepTally = {
  readonly sent: string[];
  readonly refused: string[];
  /** The total length of `sent` and `refused`, in UTF-16 code units. */
  length: number;
  /** The total length of the rows that steps have returned, in UTF-16 code units. */
  made: number;
  fuel: bigint;
};

/** Runs all messages of some rows, in as many calls as they need. @see spec/protocol/table.md Z15 */
export function* runRows(
  rows: readonly AddressedRow[],
  round: RoundTerms,
  tally: StepTally,
  check: () => void,
): TableWork<void> {
  mark('Z15');
  const { table, writer, timeMs } = round;
  const head = JSON.stringify({
    table: hex(table),
    writer: hex(writer),
    timeMs,
    round: round.round,
  });
  let at = 0;
  let taken = 0;
  while (at < rows.length) {
    const lines: string[] = [head];
    const called: AddressedRow[] = [];
    let count = 0;
    let length = 0;
    const hasRoom = (): boolean => count < callMessageCountMax && length < callLengthMax;
    while (at < rows.length && hasRoom()) {
      const row = rows[at]!;
      called.push(row);
      lines.push(`=[${row.name},${row.value}]`);
      length += lines.at(-1)!.length;
      do {
        lines.push(row.messages[taken++]!);
        count++;
        length += lines.at(-1)!.length;
      } while (taken < row.messages.length && hasRoom());
      if (taken === row.messages.length) {
        at++;
        taken = 0;
      }
    }
    const allowed = callBaseFuel + round.fuel * BigInt(count);
    const fuel = allowed < fuelCallMax ? allowed : fuelCallMax;
    const reply = (yield { kind: 'call', input: bytesOfLines(lines), fuel }) as StepReply;
    // Engines disagree on how much fuel a failed call used, so it is charged the full limit.
    tally.fuel += reply.kind === 'ok' ? reply.fuel + byteFuel * BigInt(reply.value.length) : fuel;
    if (reply.kind === 'failed') {
      const code = reply.class === 'out-of-fuel' ? 'STEP_OUT_OF_FUEL' : 'STEP_TRAPPED';
      throw new TableFault({
        ...tableFailure(code, reply.class),
        key: called.length === 1 ? called[0]!.key : null,
      });
    }
    yield* readAnswer(reply.value, called, round.round, tally);
    check();
  }
}

/**
 * The host fills in the key and the sender itself, because it does not trust a program's output.
 * @see spec/protocol/table.md Z16
 */
function* readAnswer(
  answer: Uint8Array,
  rows: readonly AddressedRow[],
  round: number,
  tally: StepTally,
): Paced<void> {
  mark('Z16');
  let at = 0;
  const blame = () => ({ code: 'STEP_OUTPUT', key: rows[at]?.key ?? null, line: null });
  const put = (lines: string[], line: string): void => {
    lines.push(line);
    tally.length += line.length + 1;
  };
  yield* blaming(blame, function* () {
    for (const line of yield* decodeLines(answer)) {
      if (isDue(line.length)) yield pause;
      const row = rows[at];
      if (row === undefined) throw new InvalidRow('it has too many rows');
      if (line[0] === '=') {
        row.value = canonicalValue(line, 1);
        tally.made += row.value.length;
        at++;
        continue;
      }
      if (line[0] === '>') {
        const { name, value } = canonicalPair(line, 1);
        put(tally.sent, `[${name},${row.name},${value}]`);
        continue;
      }
      const [first, second] = parseTuple(line.slice(1), 2);
      if ((line[0] !== '!' && line[0] !== '?') || typeof second !== 'string')
        throw new InvalidRow('a line means nothing');
      const reason = second.slice(0, tableReasonLengthMax).toWellFormed();
      const number =
        round === 1 &&
        Number.isInteger(first) &&
        (first as number) > 0 &&
        (first as number) <= 2 ** 32
          ? (first as number)
          : 0;
      // A refusal in a later round would leave a debit without its credit.
      if (line[0] === '?' || round > 1)
        throw new TableFault({
          code: line[0] === '?' ? 'TABLE_STEP_THREW' : 'TABLE_SENT_REFUSED',
          detail: reason,
          key: row.key,
          line: number || null,
        });
      put(tally.refused, `[${row.name},${number},${JSON.stringify(reason)}]`);
    }
    if (at < rows.length) throw new InvalidRow('it has too few rows');
  });
}
