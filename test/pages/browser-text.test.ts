// Goal: a page never advises a flag, and still says everything else that the verifier found.
// Method: messages of each shape, and the reports of every kind of file with an old trust file.
import { expect, test } from 'vitest';
import { validatorWarnings } from '../../node/base/validator-warnings.ts';
import { browserReport, browserText } from '../../pages/browser-text.ts';
import { everyKind } from '../support/released/every-kind.ts';
import { release02 } from '../support/released/stored-files.ts';

test.each([
  ['it is ambiguous: add --decimal point or --decimal comma', 'it is ambiguous'],
  [
    'it is text: correct the cell, or add --type a=text if you do not calculate with the column',
    'it is text: correct the cell',
  ],
  ['It is open. A proof from `machine ask --proof` has it.', 'It is open.'],
  [`it is odd: add --quote '"' for one cell; "b" is empty`, 'it is odd; "b" is empty'],
])('removes the advice from: %s', (message, expected) => {
  expect(browserText(message)).toBe(expected);
});

test.each([
  'look: the column "a; add --type" is read as NULL',
  'look: the submitter chose --null 0, which hides 3 cells',
  'look: use --x.csv, line 2 has "NA", which is read as NULL',
  'use --x replaces a module',
])('keeps: %s', (message) => {
  expect(browserText(message)).toBe(message);
});

test('warnings about validators have no flags, and mention bonds only if the network has any', () => {
  for (const tokens of [0n, 200n])
    for (const renewal of [{}, { confirmedEpoch: 1 }]) {
      const warnings = validatorWarnings([
        {
          isDevelopment: false,
          seats: 4,
          joined: 1,
          left: 0,
          lastEpoch: null,
          mayHaveLeft: true,
          takeover: { seats: 2, tokens },
          ...renewal,
        },
      ]).join(' ');
      expect(warnings).toContain('--renew');
      expect(browserText(warnings)).toMatch(/^(?!.*--).*Use a newer trust file\./);
      expect(warnings.includes('bond')).toBe(tokens > 0n);
    }
});

test.each(Object.entries(everyKind))(
  'the report of a %s has no flag',
  async (_, [{ report }, file]) => {
    const { facts, display, findings } = browserReport(await report(file));
    expect(JSON.stringify([facts, display, findings])).not.toMatch(/--[a-z]/);
  },
);

test('never changes what was asked or answered', async () => {
  const text = 'select 1; use --this';
  const facts = ['query', 'command', 'parameters', 'value'].map((name) => ({ name, text }));
  expect(browserReport({ ...(await release02.report('row.proof')), facts }).facts).toEqual(facts);
});
