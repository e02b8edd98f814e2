// Goal: the state's values do not all stay decoded in memory, but those in use do.
// Method: count how often a value is decoded while others are written.
import { expect, test, vi } from 'vitest';
import {
  decodedValue,
  generationValueCount,
  rememberDecoded,
} from '../../../protocol/ledger/decoded-values.ts';

test('a value is decoded once while it is in use, and forgotten when it is not', () => {
  const bytes = Uint8Array.of(7);
  const decode = vi.fn((given: Uint8Array) => ({ byte: given[0] }));
  const writeOthers = (count: number) => {
    for (let at = 0; at < count; at++) rememberDecoded(Uint8Array.of(0), {});
  };
  for (let round = 0; round < 5; round++) {
    expect(decodedValue(bytes, decode)).toEqual({ byte: 7 });
    writeOthers(generationValueCount);
  }
  expect(decode).toHaveBeenCalledTimes(1);
  writeOthers(generationValueCount);
  expect(decodedValue(bytes, decode)).toEqual({ byte: 7 });
  expect(decode).toHaveBeenCalledTimes(2);
});
