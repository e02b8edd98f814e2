// Goal: the fast paths for rows give the same text and the same errors as the general ones.
// Method: compare them on each ASCII character, on seeded objects, and on damaged pages.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import {
  InvalidRow,
  lineAt,
  linesOfBytes,
  pageText,
  quoted,
  valueText,
} from '../../../protocol/table/row.ts';
import { chance } from '../../simulation/random.ts';

test('strings, numbers and sorted fields are written as JSON.stringify writes them', () => {
  const texts = Array.from({ length: 300 }, (_, unit) => `a${String.fromCharCode(unit)}`);
  expect(texts.map(quoted)).toEqual(texts.map((text) => JSON.stringify(text)));
  const random = chance(1, 'fields');
  const names = ['', '10', '9', 'a', 'A', 'ab', '"', '\n', 'é', '😀', '～'];
  const values = [-0, 1e-7, 1e15, -1.5, null, true, '\\'];
  for (let run = 0; run < 200; run++) {
    const field = () => [names[random.below(names.length)], values[random.below(values.length)]];
    const object = Object.fromEntries(Array.from({ length: random.below(25) }, field));
    expect(valueText(object)).toBe(JSON.stringify(object, Object.keys(object).sort()));
  }
});

test('pageText accepts and rejects the same pages as linesOfBytes', () => {
  for (const bytes of ['', '\n\n', '\ufeffa\r\n', '["é",1]\n["😀",2]\n'].map(utf8)) {
    const page = pageText(bytes);
    expect(page.starts.slice(1).map((_, at) => lineAt(page, at))).toEqual(linesOfBytes(bytes));
  }
  for (const bytes of [utf8('a'), utf8('a\nb'), Uint8Array.of(0xff, 10)])
    for (const read of [pageText, linesOfBytes]) expect(() => read(bytes)).toThrow(InvalidRow);
});
