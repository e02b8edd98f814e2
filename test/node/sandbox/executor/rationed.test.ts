// Goal: a subtask whose work consists of unpaid combines is abandoned before it finishes.
// Method: in the real sandbox, a combine that burns 3e10 units of fuel in little time.
import { expect, test } from 'vitest';
import { fuelCallMax } from '../../../../protocol/params.ts';
import { op, program } from '../../../fixtures/programs/assemble.ts';
import {
  bytes,
  never,
  openSandbox,
  parameters,
  plenty,
} from '../../../support/execution/sandbox.ts';

const sandbox = openSandbox();

const [set, tee, loop, subtract, again] = [
  [0x21, 2],
  [0x22, 2],
  [0x03, 0x40],
  0x6b,
  [0x0d, 0, 0x0b],
];
// Each attempt to grow memory costs a million units.
const dear = program({
  anw_combine: [
    ...[op.i32(30_000), set, loop, op.i32(0), op.grow, op.drop],
    ...[op.get(2), op.i32(1), subtract, tee, again, op.pack(0, 1)],
  ].flat(),
});

test.each([
  [4, true, { kind: 'done' }],
  [5, true, { kind: 'local', class: 'timeout' }],
  [5, false, { kind: 'done', combineFailed: false }],
])('%i items, rationed: %s', async (count, isRationed, outcome) => {
  const path = sandbox.file(bytes('a'));
  const items = Array.from({ length: count }, () => ({ kind: 'file', path }) as const);
  const plan = items.flatMap((_, at) => (at === 0 ? [0] : [at, -1]));
  const fuel = { item: plenty, combine: fuelCallMax, ...(isRationed && { isRationed }) };
  const run = { programPath: sandbox.file(dear), parameters, items, plan, fuel };
  expect(await sandbox.pool().runSubtask(run, never)).toMatchObject(outcome);
});
