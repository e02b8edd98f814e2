/** Defines the calls in spec/vectors/execution.json of programs that read rows. */
import {
  foundByTransaction,
  type TransactionQuestion,
  type TransactionVector,
} from '../../../node/sandbox/executor/engine-vectors.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { type FunctionSource, i32, i64, op } from '../../fixtures/programs/assemble.ts';
import {
  read,
  returning,
  type TransactSource,
  transactProgram,
} from '../../fixtures/programs/transact.ts';

type Call = { readonly name: string } & TransactionQuestion;
type Given = TransactSource & {
  readonly call?: Call['call'];
  readonly input?: string;
  readonly answers?: readonly string[];
  readonly fuel?: number;
};

/** The requests "a" and "b" are at 0 and 3. An answer goes to 12, and its length to 8. */
const data = '"a""b"';
const answer = '"sixteen bytes."';
const memoryBytes = 65_536;
const kept = (call: readonly number[]): number[] => [...op.i32(8), ...call, 0x36, 2, 0];
const readA = kept(read(0, 3, 12, 24));
const readBoth = [...readA, ...kept(read(3, 3, 12, 24))];
/** Runs some code if the input begins with a brace. */
const ifObject = (code: readonly number[]): number[] => [
  ...[...op.get(0), 0x2d, 0, 0, ...op.i32(0x7b), 0x46, 0x04, 0x40, ...code, 0x0b],
];
const procedure = (body: readonly number[]): FunctionSource => ({
  name: null,
  params: [],
  results: [],
  body,
});
const rendering = (body: readonly number[]): FunctionSource => ({
  name: 'anw_render',
  params: [i32, i32, i32, i32],
  results: [i64],
  body: [...body, ...op.pack(2, 3)],
});

function asked(name: string, body: readonly number[], given: Given = {}, length = 28): Call {
  const { call = 'transact', input = '{}', answers = [answer], fuel = 10 ** 12, ...source } = given;
  const program = transactProgram([...body, ...returning(8, length)], { data, ...source });
  return {
    name,
    program: Buffer.from(program).toString('base64'),
    call,
    input: hex(utf8(input)),
    answers: answers.map((text) => hex(utf8(text))),
    fuel: `${fuel}`,
  };
}

function fuelCalls(): readonly Call[] {
  // Nothing after the read costs fuel, so the last two units pay for its answer.
  const whole = Number(foundByTransaction(asked('', readA)).used);
  const trapping = [...readA, ...op.i32(-1), 0x28, 2, 0, ...op.drop];
  const beforeTrap = Number(
    foundByTransaction(asked('', [...readA, ...op.i32(1), 0x28, 2, 0, ...op.drop])).used,
  );
  const answers = new Array<string>(8).fill('1');
  const looping = [0x03, 0x40, ...readA, 0x0c, 0, 0x0b];
  // A turn costs 2 units more than a plain read, but its short answer costs 2 units less.
  const twice = foundByTransaction(asked('', readBoth, { answers: [answer, answer] }));
  const third = whole + 2 * (Number(twice.used) - whole);
  return [
    asked('a read that has just enough', readA, { fuel: whole }),
    asked('a read that lacks one unit for its answer', readA, { fuel: whole - 1 }),
    asked('a read that can pay only for its request', readA, { fuel: whole - 2 }),
    asked('a read that lacks one unit for its request', readA, { fuel: whole - 3 }),
    asked('a trap after a read that leaves no fuel', trapping, { fuel: beforeTrap }),
    asked('the same without one unit', trapping, { fuel: beforeTrap - 1 }),
    asked('a loop that can pay for three reads', looping, { answers, fuel: third }),
    asked('a loop that lacks one unit for its third read', looping, { answers, fuel: third - 1 }),
  ];
}

function regionCalls(): readonly Call[] {
  const reading = (name: string, numbers: Parameters<typeof read>, given?: Given): Call =>
    asked(name, kept(read(...numbers)), given);
  const growing = [...op.i32(1), ...op.grow, ...op.drop, ...kept(read(0, 3, memoryBytes, 24))];
  return [
    reading('a request that ends with the memory', [memoryBytes - 3, 3, 12, 24]),
    reading('a request beyond the memory', [memoryBytes - 2, 3, 12, 24]),
    reading('a request at a negative address', [-3, 3, 12, 24]),
    reading('a request of negative length', [0, -1, 12, 24]),
    reading('the same without fuel for its length', [0, -1, 12, 24], { fuel: 2 ** 36 }),
    reading('an empty request and no room, at the end', [memoryBytes, 0, memoryBytes, 0]),
    reading('room that ends with the memory', [0, 3, memoryBytes - 24, 24]),
    reading('room beyond the memory', [0, 3, memoryBytes - 23, 24]),
    reading('negative room', [0, 3, 12, -1]),
    asked('room in memory that has grown', growing),
    asked('an answer that replaces its request', [...kept(read(0, 3, 0, 3)), ...readA], {
      answers: ['"c"', '1'],
    }),
    asked('an answer that just fits', kept(read(0, 3, 12, 8)), { answers: ['"123456"'] }, 13),
    asked('an answer that does not fit', kept(read(0, 3, 12, 8)), { answers: ['"1234567"'] }, 13),
  ];
}

function calls(): readonly Call[] {
  const table = [
    { id: 4, content: [1, 0x70, 0, 1] },
    { id: 9, content: [1, 0, ...op.i32(0), 0x0b, 1, 0] },
  ];
  // The import has type 3, because the program has three functions of its own.
  const indirect = [...[0, 3, 12, 24, 0].flatMap(op.i32), 0x11, 3, 0, ...op.drop];
  const direct = [...read(0, 3, 12, 24), ...op.drop];
  const starting = { functions: [procedure(readA)], raw: [{ id: 8, content: [4] }] };
  const answers = ['1', 'null'];
  return [
    asked('a read', ifObject(direct)),
    asked('a read that is skipped', ifObject(direct), { input: '[]' }),
    asked('an answer of 23 bytes', ifObject(direct), { answers: ['1'.repeat(23)] }),
    asked('an answer of 24 bytes', ifObject(direct), { answers: ['1'.repeat(24)] }),
    asked('an indirect read', ifObject(indirect), { raw: table }),
    asked('an indirect read that is skipped', ifObject(indirect), { raw: table, input: '[]' }),
    ...fuelCalls(),
    ...regionCalls(),
    asked('an invalid request', readBoth, { answers: [] }),
    asked('two reads before a trap', [...readBoth, ...op.unreachable], { answers }),
    asked('two reads before an endless loop', [...readBoth, ...op.loopForever], {
      answers,
      fuel: 999_999,
    }),
    asked('two reads before endless recursion', [...readBoth, ...op.call(4)], {
      answers,
      functions: [procedure(op.call(4))],
    }),
    asked('a read at each level of endless recursion', op.call(4), {
      answers: new Array<string>(32).fill('1'),
      functions: [{ ...procedure([...readA, ...op.call(4)]), locals: [[4_000, i64]] }],
    }),
    asked('a read in a start function', [], starting),
    asked('a read in an allocation', [], { beforeAllocation: readA }),
    asked('a render without a read', readA, { call: 'render', functions: [rendering([])] }),
    asked('a read in a render', [], { call: 'render', functions: [rendering(readA)] }),
    asked('a read in the start function of a render', [], {
      ...starting,
      call: 'render',
      functions: [...starting.functions, rendering([])],
    }),
  ];
}

export function transactionVectors(): readonly TransactionVector[] {
  return calls().map((call) => {
    const { requests = [], ...end } = foundByTransaction(call);
    return { ...call, ...end, requests };
  });
}
