// Goal: a submitter cannot silently give the reader's file another role than its name says.
// Method: the same files under their right names and under others, for exports, folders and chains.
import { expect, test } from 'vitest';
import { movedFileCautions } from '../../../../node/client/verify/linked-files.ts';
import { inputsByStep } from '../../../../node/client/verify/query-chain.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { released3, undecided } from '../../../support/released/stored-files.ts';

const { copy, read, report } = released3;
const file = (name: string) => memoryFile(name, new Uint8Array());

test('the exports of network tables are matched by name', async () => {
  const withNames = (bank: string, frozen: string) =>
    report('tables.receipt', {
      table: read('tables.receipt.table'),
      rows: [copy('bank.jsonl', bank), copy('frozen.jsonl', frozen)],
      require: ['inputs'],
    });
  const honest = await withNames('bank.jsonl', 'frozen.jsonl');
  expect([honest.code, honest.warnings.join().includes('no export')]).toEqual([null, false]);
  expect((await withNames('a', 'b')).warnings.join()).toContain('no export');
  expect(await withNames('frozen.jsonl', 'bank.jsonl')).toMatchObject(
    undecided('AUDIT_OTHER_TABLE'),
  );
});

test("the sender's side file is not a copy of the reader", async () => {
  const table = read('pages.receipt.table');
  expect((await report('pages.receipt', { table })).warnings.join()).toContain('no export');
  expect(await report('pages.receipt', { table, require: ['inputs'] })).toMatchObject(
    undecided('AUDIT_NOT_COMPARED'),
  );
});

test.each([
  ['conf/refund.txt', 0],
  ['refund.txt', 1],
  ['conf/input.txt', 1],
])('a file that is linked as %s gives %i cautions', (name, count) => {
  const files = [{ ...file('conf/refund.txt'), isFound: true as const }];
  const copies = { files, inputs: [file('input.txt')], signal: new AbortController().signal };
  expect(movedFileCautions([{ name }], copies)).toHaveLength(count);
});

test.each([
  ['jan', 'feb.csv', 0],
  ['sales', 'out.csv', 0],
  ['sales', 'feb.csv', 1],
  ['feb', 'feb.csv', 1],
])('a chain over %s and then %s gives %i cautions', async (first, second, count) => {
  const step = (name: string) => ({
    sql: { query: '', input: { name }, linked: [] },
    proved: { rows: {} },
  });
  const input = { name: '', files: async () => [file('jan.csv'), file('feb.csv')] };
  const { cautions } = await inputsByStep(input, [step(first), step(second)] as never);
  expect(cautions).toHaveLength(count);
});
