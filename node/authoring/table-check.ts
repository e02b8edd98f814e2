/**
 * Checks that a table's step function keeps no state in variables between messages.
 *
 * Which keys share a call depends on the other rows and messages, so a step that keeps state has
 * results that its author cannot predict. A transaction cannot keep any, so only its fuel is measured.
 */

import { hash } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import type { StepReply } from '../../protocol/execution/step.ts';
import { textEnd } from '../../protocol/json.ts';
import { fuelCallMax } from '../../protocol/params.ts';
import type { TableWork } from '../../protocol/table/host.ts';
import { bytesOfLines, linesOfBytes, parseJsonText, valueText } from '../../protocol/table/row.ts';
import type { TableSandbox } from '../program/local-table.ts';
import { unlessInvalid } from '../verifier/tables/batch.ts';
import {
  failureText,
  firstOtherLine,
  isTransaction,
  outcomeLines,
  runBatches,
  type TestedBatch,
  type TestedTransaction,
  type TestVariation,
  transactionText,
} from './table-test.ts';
import type { TestBatch } from './table-test-file.ts';

export type TableCheck = {
  /** The number of messages that steps received in successful batches. */
  readonly messages: number;
  /** The highest fuel of a call with one message; null if there was no such call. */
  readonly fuel: bigint | null;
  /** The messages that `transact` has applied or refused, and the highest fuel of a call and of an order. */
  readonly transactions?: {
    readonly messages: number;
    readonly fuel: bigint;
    readonly orderFuel: bigint;
  };
  readonly failures: readonly string[];
  /** Each way of running the batches, with the first result that differs from the normal run. */
  readonly ways: readonly { readonly way: string; readonly difference: string | null }[];
};

/** The lines of a call: its header, and each row with its messages. */
type CallLines = { readonly head: string; readonly rows: readonly (readonly string[])[] };
/** Calls the program and returns the answer lines for each row; null if the answer is incomplete. */
type RowCaller = (rows: CallLines['rows']) => TableWork<string[][] | null>;

/** Wraps table work so that each of its calls is answered by differently grouped calls. */
function* regrouped<T>(
  work: TableWork<T>,
  answer: (rows: CallLines['rows'], call: RowCaller) => TableWork<string[][] | null>,
  onFuel: (fuel: bigint, messages: number) => void,
): TableWork<T> {
  let next = work.next();
  while (!next.done) {
    const request = next.value;
    if (request.kind !== 'call') {
      next = work.next(yield request);
      continue;
    }
    const { head, rows } = callLines(request.input);
    const fuel = 2n * request.fuel < fuelCallMax ? 2n * request.fuel : fuelCallMax;
    const answers = yield* answer(rows, function* (some) {
      const lines = some.flat();
      const reply = (yield {
        kind: 'call',
        input: bytesOfLines([head, ...lines]),
        fuel,
      }) as StepReply;
      if (reply.kind !== 'ok') return null;
      onFuel(reply.fuel, lines.length - some.length);
      const answered = answerLines(reply.value);
      return answered?.length === some.length ? answered : null;
    });
    const reply: StepReply =
      answers === null
        ? { kind: 'failed', class: 'trap' }
        : { kind: 'ok', value: bytesOfLines(answers.flat()), fuel: 0n };
    next = work.next(reply);
  }
  return next.value;
}

function callLines(input: Uint8Array): CallLines {
  const [head, ...lines] = linesOfBytes(input);
  const rows: string[][] = [];
  for (const line of lines)
    if (line[0] === '=') rows.push([line]);
    else rows.at(-1)!.push(line);
  return { head: head!, rows };
}

/** Splits an answer by row. Each group ends with its row, formatted as the host would write it. */
function answerLines(answer: Uint8Array): string[][] | null {
  return unlessInvalid(() => {
    const rows: string[][] = [[]];
    for (const line of linesOfBytes(answer)) {
      const isRow = line[0] === '=';
      rows.at(-1)!.push(isRow ? `=${valueText(parseJsonText(line.slice(1)))}` : line);
      if (isRow) rows.push([]);
    }
    return rows.pop()!.length === 0 ? rows : null;
  });
}

/** Gives each of the first `count` messages its own call. */
function apart(count: number) {
  let left = count;
  return function* (rows: CallLines['rows'], call: RowCaller): TableWork<string[][] | null> {
    const answers: string[][] = [];
    while (left > 0 && answers.length < rows.length) {
      const [first, ...messages] = rows[answers.length]!;
      const name = first!.slice(2, textEnd(first!, 2));
      let row = first!;
      let last = '';
      const lines: string[] = [];
      while (messages.length > 0) {
        const answer = (yield* call([
          [row, ...messages.splice(0, left-- > 0 ? 1 : Infinity)],
        ]))?.[0];
        if (answer === undefined) return null;
        last = answer.pop()!;
        row = `=[${name},${last.slice(1)}]`;
        for (const line of answer) lines.push(line);
      }
      answers.push([...lines, last]);
    }
    const rest = answers.length < rows.length ? yield* call(rows.slice(answers.length)) : [];
    return rest && [...answers, ...rest];
  };
}

/** Shuffles the rows of each call and runs them twice, so that even a lone message follows another. */
function shuffledTwice(seed: string) {
  const random = stream(hash('dev', `table check ${seed}`));
  return function* (rows: CallLines['rows'], call: RowCaller): TableWork<string[][] | null> {
    const order = random.shuffled(rows.length);
    const answers = yield* call([...order, ...order].map((at) => rows[at]!));
    if (answers === null) return null;
    const placed: string[][] = [];
    for (const [at, place] of order.entries()) placed[place] = answers[order.length + at]!;
    return placed;
  };
}

/** If several steps fail, the grouping decides which is reported, so only note that one failed. */
async function resultLines(tested: TestedBatch): Promise<readonly string[]> {
  if (tested.failure !== null) return ['a failure'];
  return [...outcomeLines(tested), ...(await tested.rows())];
}

const hasFailed = ({ outcome }: TestedTransaction): boolean =>
  outcome.cause !== null && outcome.cause !== 'refused';

function transactionTotals(tested: readonly TestedBatch[]): Pick<TableCheck, 'transactions'> {
  const ran = tested
    .flatMap(({ transaction }) => transaction ?? [])
    .filter((one) => !hasFailed(one));
  const most = (field: 'fuel' | 'orderFuel'): bigint =>
    ran.reduce((highest, one) => (one[field] > highest ? one[field] : highest), 0n);
  if (ran.length === 0) return {};
  return {
    transactions: { messages: ran.length, fuel: most('fuel'), orderFuel: most('orderFuel') },
  };
}

/**
 * @param runs - The maximum number of messages that get their own call.
 * @throws TableHostError
 */
export async function checkTable(
  sandbox: TableSandbox,
  batches: readonly TestBatch[],
  { runs, seed }: { readonly runs: number; readonly seed: string },
): Promise<TableCheck> {
  let fuel: bigint | null = null;
  const onFuel = (used: bigint, messages: number): void => {
    if (messages === 1 && used > (fuel ?? 0n)) fuel = used;
  };
  const alone = apart(runs);
  const mixed = shuffledTwice(seed);
  const groupings: Readonly<Record<string, TestVariation>> = {
    'with a call for each message': (work) => regrouped(work, alone, onFuel),
    'with shuffled keys, after other messages': (work) => regrouped(work, mixed, onFuel),
  };
  const hasSteps = batches.some((batch) => !batch.isEdit && !isTransaction(batch));
  const variations = hasSteps || !batches.some(isTransaction) ? groupings : {};
  const baseline = await runBatches(sandbox, batches);
  const ways: TableCheck['ways'][number][] = [];
  for (const [way, variation] of Object.entries(variations)) {
    let difference: string | null = null;
    for (const [at, tested] of (await runBatches(sandbox, batches, variation)).entries()) {
      const other = firstOtherLine(await resultLines(baseline[at]!), await resultLines(tested));
      if (other === null) continue;
      difference = `the batch at line ${batches[at]!.first} gives ${other[1]}, and otherwise ${other[0]}`;
      break;
    }
    ways.push({ way, difference });
  }
  return {
    messages: baseline.reduce((sum, { messages }) => sum + messages, 0),
    fuel,
    ...transactionTotals(baseline),
    failures: baseline.flatMap(({ failure, transaction }, at) => {
      if (failure !== null) return failureText(batches[at]!, failure);
      return transaction && hasFailed(transaction)
        ? transactionText(batches[at]!, transaction)
        : [];
    }),
    ways,
  };
}
