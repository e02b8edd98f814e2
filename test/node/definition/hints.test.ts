// Goal: a typed client computes the hint of each call, and no hint function can change a message or a result.
// Method: a table in memory whose access notes what is sent, and hint functions that misbehave.

import { defineData, defineTable } from 'anwansi/table';
import fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { hintByte, hintsOfPack } from '../../../node/client/tables/calls/hints.ts';
import type { TableAccess } from '../../../node/client/typed/access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import type { TableDefinition } from '../../../node/definition/types.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import stock from '../../support/definition/stock.ts';
import { callWriter } from '../../support/tables/model-writer.ts';

async function open<T extends TableDefinition>(definition: T) {
  const { publicKey } = devAccount(0);
  const state = emptyState(publicKey, await sourceProgram(definition), Date.UTC(2027, 0, 1));
  const access = memoryAccess(state, publicKey);
  const sent: { message: unknown; hint: unknown }[] = [];
  const send: TableAccess['send'] = (line, options) => {
    sent.push({ message: line.message, hint: options.hint });
    return access.send(line, options);
  };
  return { table: typedClient(definition, { ...access, send }), sent };
}

test('a hint travels beside the message, also with an id or a signature', async () => {
  const { table, sent } = await open(stock);
  const once = { id: 'a', createdMs: Date.UTC(2027, 0, 1) };
  const request = await table.ask.sign({ warehouse: 5 }, { signer: testSigner('ama') });
  await table.deliver({ warehouse: 3 });
  await table.deliver({ warehouse: 4 }, once);
  await table.$submit({ ...request, hint: 9 });
  await table.ping();
  await table.$submit({ ...request, key: 'constructor' }).catch(() => {});
  expect(sent).toEqual([
    { message: { input: { warehouse: 3 } }, hint: 3 },
    { message: { input: { warehouse: 4 }, ...once }, hint: 4 },
    { message: request.message, hint: 5 },
    { message: {}, hint: null },
    { message: request.message, hint: null },
  ]);
});

const data = defineData({ rows: {} });
const echo = (hint: (input: number[]) => unknown) =>
  defineTable(data, {
    echo: data.transaction(v.array(v.number()), (_, input) => input, { hint: hint as never }),
  });

test.each<[string, (input: number[]) => unknown, unknown]>([
  ['throws', () => JSON.parse('{'), null],
  ['rejects', async () => JSON.parse('{'), null],
  ['returns an object', (input) => input, null],
  ['changes its input', (input) => input.sort()[0], 1],
])('a hint function that %s changes no result', async (_, compute, hint) => {
  const { table, sent } = await open(echo(compute));
  expect(await table.echo([2, 1])).toEqual([2, 1]);
  expect(sent).toEqual([{ message: { input: [2, 1] }, hint }]);
});

test('a hint that is not a function is a mistake of the definition', () => {
  expect(() => echo('warehouse' as never)).toThrow('a hint is a function of the input');
});

test('every string and number gets a byte from 1 to 255, and nothing else does', () => {
  fc.assert(
    fc.property(fc.oneof(fc.anything(), fc.double(), fc.maxSafeInteger()), (hint) => {
      const byte = hintByte(hint);
      expect(Uint8Array.of(byte)[0]).toBe(byte);
      expect(byte !== 0).toBe(typeof hint === 'string' || typeof hint === 'number');
    }),
  );
  expect(new Set(Array.from({ length: 255 }, (_, at) => hintByte(1_000 + at))).size).toBe(255);
  // The test vector of FNV-1a. Clients of different releases should agree.
  expect(hintByte('foobar')).toBe(1 + (0xbf9cf968 % 255));
});

test('the hints of a pack end with the last message that has one', () => {
  const bytesOf = (...hints: number[]) => [...hintsOfPack(hints.map((hint) => ({ hint })))];
  expect(bytesOf(0, 7, 0, 9, 0)).toEqual([0, 7, 0, 9]);
  expect(bytesOf(0, 0)).toEqual([]);
});

test.each([
  [undefined, 4],
  ['north', 3],
])('with the hint %s, an order takes %i lines of a quarter of its size', async (hint, expected) => {
  const counts: number[] = [];
  const writer = callWriter({
    pages: () => 0,
    apply: async (bytes, count, { hints }) => {
      counts.push(count);
      expect(bytes.length + hints!.length).toBeLessThanOrEqual(largeOrderLimits.bytes);
      return { version: 1, refusals: [], messages: count } as never;
    },
    outcomesOf: async () => ({ refusals: null }),
    withSources: async (applied) => applied,
    explain: async (reason) => reason,
    signal: new AbortController().signal,
    now: () => 0,
  });
  const message = 'x'.repeat(largeOrderLimits.bytes / 4 - '["k",""]\n'.length);
  await Promise.all(Array.from({ length: 8 }, () => writer.send({ key: 'k', message }, { hint })));
  expect(Math.max(...counts)).toBe(expected);
});
