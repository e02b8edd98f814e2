// Goal: a program checks openings as the specification says, and the example `deals` binds a buyer only to
// the price that it read, and a bidder only to its own bid.
// Method: built programs run in the sandbox. Each refused message has a twin that is accepted.
import { beforeAll, expect, test } from 'vitest';
import { buildExample } from '../../node/authoring/load-program.ts';
import { outcomeLines, runBatches } from '../../node/authoring/table-test.ts';
import { readBatches } from '../../node/authoring/table-test-file.ts';
import {
  committedField,
  createGroupKey,
  createOpening,
  hideField,
} from '../../node/client/tables/private-fields.ts';
import type { TableSandbox } from '../../node/program/local-table.ts';
import { threadExecutor } from '../../node/sandbox/executor/thread.ts';
import { utf8 } from '../../protocol/bytes.ts';
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import { chance } from '../simulation/random.ts';
import { never } from '../support/execution/sandbox.ts';
import { privateVectors } from '../support/spec/private-vectors.ts';
import { memoryTable } from '../support/tables/memory-table.ts';
import { buildTableProgram } from '../support/tables/transactions.ts';

const table = '0'.repeat(64);
const ama = 'a'.repeat(64);
const jonas = 'b'.repeat(64);
const mei = 'c'.repeat(64);

let sandbox: TableSandbox;
beforeAll(async () => {
  const executor = threadExecutor();
  const programPath = await executor.files.write(await buildExample('deals'));
  sandbox = { executor, programPath, signal: never };
}, 60_000);

type Turn = readonly [timeMs: number, writer: string, key: string, message: unknown, says: string];

/** Expects the reply or the refusal of each turn, and returns the final rows. */
async function play(turns: readonly Turn[]) {
  const text = turns
    .flatMap(([timeMs, writer, key, message]) => [
      JSON.stringify({ timeMs, writer }),
      JSON.stringify({ key, message }),
    ])
    .join('\n');
  const exports = { render: true, transact: true } as ProgramExports;
  const batches = await runBatches(sandbox, readBatches('lines', utf8(text), exports));
  const outcomes = batches.flatMap((batch) => outcomeLines(batch)).map((line) => JSON.parse(line));
  expect(outcomes.map((one) => one.reply ?? one.refused)).toEqual(turns.map((turn) => turn[4]));
  const rows = await batches.at(-1)!.rows();
  return Object.fromEntries(rows.map((line) => Object.values(JSON.parse(line))));
}

test('a buyer accepts only the price that it has read', async () => {
  const key = 'deal/1';
  const groupKey = createGroupKey();
  const priceOf = (cents: number) => hideField(groupKey, { table, key, field: 'price' }, cents);
  const low = await priceOf(1);
  const high = await priceOf(2);
  const offer = (price: unknown) => ({ kind: 'offer', buyer: jonas, price });
  const accept = ({ hash }: { hash: string }) => ({ kind: 'accept', hash });
  const rows = await play([
    [0, ama, key, null, 'expected the kind offer or accept'],
    [0, ama, key, offer(1), 'expected the account of a buyer, and a private price'],
    [0, jonas, key, accept(low), 'only the buyer can accept'],
    [0, ama, key, offer(low), 'offered'],
    [0, mei, key, offer(low), 'the deal has another seller'],
    [0, ama, key, offer({ hash: low.hash }), 'this hash was offered with another box'],
    [0, ama, key, offer(high), 'offered'],
    [0, ama, key, offer({ ...low, box: high.box }), 'this hash was offered with another box'],
    [0, ama, key, offer(high), 'offered'],
    [0, jonas, key, accept(low), 'the offer has another price'],
    [0, mei, key, accept(high), 'only the buyer can accept'],
    [0, jonas, key, accept(high), 'accepted'],
    [0, ama, key, offer(low), 'the deal has been accepted'],
  ]);
  expect(rows).toEqual({
    [key]: { seller: ama, buyer: jonas, price: high, isAccepted: true },
    [`${key}/${low.hash}`]: { box: low.box },
  });
});

test('the highest bid that its own bidder opens in time wins', async () => {
  const keyOf = (bidder: string) => `auction/1/${bidder}`;
  const sealed = (bidder: string, cents: unknown) =>
    createOpening({ table, key: keyOf(bidder), field: 'cents' }, cents);
  const late = 'd'.repeat(64);
  const odd = 'e'.repeat(64);
  const low = 'f'.repeat(64);
  const bids = {
    [ama]: sealed(ama, 50),
    [jonas]: sealed(jonas, 70),
    [late]: sealed(late, 90),
    [odd]: sealed(odd, '99'),
    [low]: sealed(low, 60),
  };
  const bid = (of: string) => ({ kind: 'bid', cents: committedField(bids[of]!) });
  const open = (of: string, changes = {}) => ({
    kind: 'open',
    opening: { ...bids[of], ...changes },
  });
  const boxed = { kind: 'bid', cents: { ...bid(ama).cents, box: '' } };
  const start = { kind: 'start', closesMs: 10, endsMs: 20 };
  const mismatch = 'the opening does not match your bid';
  const rows = await play([
    [0, ama, keyOf(ama), bid(ama), 'there is no such auction'],
    [0, mei, 'auction/1', start, 'started'],
    [0, ama, 'auction/1', start, 'the auction exists'],
    [1, ama, keyOf(ama), boxed, 'expected committed cents'],
    ...Object.keys(bids).map((one): Turn => [1, one, keyOf(one), bid(one), 'sealed']),
    [2, mei, keyOf(jonas), bid(ama), 'the key of a bid must end with your account'],
    [9, mei, keyOf(mei), bid(jonas), 'sealed'],
    [9, ama, keyOf(ama), open(ama), 'bidding has not closed'],
    [10, ama, keyOf(ama), bid(ama), 'bidding has closed'],
    [10, ama, keyOf(ama), open(ama, { value: 80 }), mismatch],
    [10, ama, keyOf(ama), open(ama), 'opened'],
    [11, mei, keyOf(mei), open(jonas), mismatch],
    [11, mei, keyOf(mei), open(jonas, { key: keyOf(mei) }), mismatch],
    [12, jonas, keyOf(jonas), open(jonas), 'opened'],
    [13, odd, keyOf(odd), open(odd), 'the bid is not in whole cents'],
    [19, low, keyOf(low), open(low), 'opened'],
    [20, late, keyOf(late), open(late), 'the auction has ended'],
  ]);
  expect(rows['auction/1'].best).toEqual({ bidder: jonas, cents: 70 });
});

test('a program meets the vectors, and writes any number as the library does', async () => {
  // The opening travels as text, because a message cannot have a malformed one.
  const program = await buildTableProgram(`import { checkOpening } from 'anwansi:private';
    export const transact = ({ place, stored, opening }) =>
      checkOpening(place, stored, JSON.parse(opening));`);
  const { below } = chance(1, 'numbers');
  const { place } = privateVectors.hidden[0]!;
  const some = () => (below(2 ** 30) / (1 + below(2 ** 30))) * 10 ** (below(40) - 33);
  // A power of two is nearer to the number below it than to the one above, which printers get wrong.
  const powers = Array.from({ length: 1127 }, (_, at) => 2 ** (52 - at));
  const ties = Array.from({ length: 200 }, () => (2 ** 52 + below(2 ** 30)) / 2 ** (1 + below(8)));
  const all = [
    ...powers,
    ...ties,
    ...Array.from({ length: 500 }, some).filter((one) => one < 2 ** 53),
  ];
  const numbers = Array.from({ length: Math.ceil(all.length / 25) }, (_, at) => {
    const opening = createOpening(place, all.slice(25 * at, 25 * at + 25));
    return {
      place,
      stored: committedField(opening),
      opening: JSON.stringify(opening),
      gives: true,
    };
  });
  const { send } = await memoryTable(program);
  for (const { gives, ...message } of [...privateVectors.openings, ...numbers])
    expect(await send({ key: 'a', message }), message.opening).toEqual(['done', gives === true]);
  const withoutPlace = { ...numbers[0], place: { key: 'a' } };
  expect((await send({ key: 'a', message: withoutPlace }))[1]).toContain('needs the place');
}, 60_000);
