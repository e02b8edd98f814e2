// Goal: the reader gives files the same rows and column types as each release, so that `verify --input`
// accepts the receipts of that release.
// Method: read the recorded sample files, and compare with what the release made of them.
// If this fails, do not record again: put the change behind a new version of the reader.
import { describe, expect, test } from 'vitest';
import { currentCode } from '../../../support/sql-pins/current-code.ts';
import {
  pinnedVersions,
  type RowsPin,
  readPins,
  rowsOutcome,
} from '../../../support/sql-pins/pins.ts';

describe.each(pinnedVersions)('version %i', (version) => {
  const code = currentCode(version);
  const pins = readPins<RowsPin>(version, 'rows');

  test.each(pins.map((pin) => [pin.title, pin] as const))('%s', async (_title, pin) => {
    expect(await rowsOutcome(code, pin)).toEqual(pin.outcome);
  });

  test('another cell or column type gives another outcome', async () => {
    const pin = pins.find(({ title }) => title === 'plain.csv')!;
    const otherCell = JSON.parse(JSON.stringify(pin).replace('20.25', '20.26'));
    const otherType = { ...pin, options: { types: { price: 'real' } } };
    for (const sample of [otherCell, otherType])
      expect(await rowsOutcome(code, sample)).not.toEqual(pin.outcome);
  });
});
