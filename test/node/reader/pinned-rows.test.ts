// Goal: the reader gives files the same rows and column types as release 0.3.0, so that `verify --input`
// accepts the receipts of that release.
// Method: read the recorded sample files, and compare with what the release made of them.
// If this fails, do not record again: put the change behind a new version of the reader.
import { expect, test } from 'vitest';
import { currentCode } from '../../fixtures/sql-2/current-code.ts';
import { type RowsPin, readPins, rowsOutcome } from '../../fixtures/sql-2/pins.ts';

const pins = readPins<RowsPin>('rows');

test.each(pins.map((pin) => [pin.title, pin] as const))('%s', async (_title, pin) => {
  expect(await rowsOutcome(currentCode, pin)).toEqual(pin.outcome);
});

test('another cell or column type gives another outcome', async () => {
  const pin = pins.find(({ title }) => title === 'plain.csv')!;
  const otherCell = JSON.parse(JSON.stringify(pin).replace('20.25', '20.26'));
  const otherType = { ...pin, options: { types: { price: 'real' } } };
  for (const sample of [otherCell, otherType])
    expect(await rowsOutcome(currentCode, sample)).not.toEqual(pin.outcome);
});
