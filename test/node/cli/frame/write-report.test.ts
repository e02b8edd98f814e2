// Goal: an error calls a repeat safe only if the command has named an id or a ticket, whatever its code.
// Method: a command that fails with every code of the catalog, with and without such a protection.
import { expect, test } from 'vitest';
import { codeCatalogue } from '../../../../node/base/codes.ts';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import type { WriteNotes } from '../../../../node/cli/frame/write-report.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { runWords } from '../../../support/cli/command-line.ts';

async function errorOf(code: string, prepare: (output: WriteNotes) => void, hasEarlierRun = false) {
  const pay = defineCommand({
    name: 'pay',
    summary: 'Fail.',
    examples: [['anwansi pay', 'Fail.']],
    writes: async () => hasEarlierRun,
    run: async ({ output }) => {
      prepare(output);
      throw new TableError(code, 'it failed');
    },
  });
  return (await runWords([pay], ['pay', '--json'])).document.errors[0];
}

const send = (output: WriteNotes): void => output.writing(true);
const warning = /^A repeat of this command can apply the write again/;
const promise = /(applied|batch) twice|batch only once|is safe|same command again/;

test('without an id or a ticket, every error warns of a repeat, and none promises safety', async () => {
  for (const { code } of codeCatalogue) {
    const { hint, retryable } = await errorOf(code, send);
    expect(hint, code).toMatch(warning);
    expect(hint, code).not.toMatch(promise);
    expect(retryable, code).toBe(false);
  }
});

test.each([
  ['The ticket protects it.', /^The ticket protects it\./, true],
  [null, warning, false],
])('a command whose advice is %j gets the matching hint', async (advice, hint, retryable) => {
  const error = await errorOf('TABLE_FATE_UNKNOWN', (output) => {
    output.repeating(() => advice);
    send(output);
  });
  expect(error).toMatchObject({ hint: expect.stringMatching(hint), retryable });
});

test('an attempt says that it sent nothing only until it sends', async () => {
  expect(await errorOf('CLIENT_TIMEOUT', () => {})).toMatchObject({
    hint: expect.stringMatching(/^Try again/),
    mayBeApplied: false,
    retryable: true,
  });
  expect((await errorOf('CLIENT_TIMEOUT', () => {}, true)).hint).toMatch(/^This attempt sent no/);
  expect((await errorOf('CLIENT_TIMEOUT', send, true)).hint).toMatch(warning);
});
