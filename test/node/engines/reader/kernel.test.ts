// Goal: the compiled loops of the reader match their source and the general path of the splitter.
// Method: split seeded random text both ways, and rebuild the module.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { RecordSplitter } from '../../../../node/engines/reader/csv/records.ts';
import { surveyText } from '../../../../node/engines/reader/kernel.ts';
import { decodeText } from '../../../../node/engines/reader/rows.ts';
import { hasClang } from '../../../../programs/build.ts';
import { buildRowKernel, rowKernelPath } from '../../../../programs/runtime/rows/build.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { drawing, pick, some } from '../sql/generated.ts';

const words = [
  '',
  '1',
  'é',
  'NA',
  'NULL',
  'NY',
  ' ',
  '#',
  'a text of more than sixteen bytes',
  ...',;\t"\\\n\r\u0001',
];

test('the fast path gives the records and line numbers of the general path', () => {
  for (let seed = 0; seed < 3_000; seed++) {
    const draw = drawing(seed);
    const delimiter = pick(draw, [...',;\t']);
    const quote = pick(draw, ['"', '"', '']);
    const dialect = {
      delimiter,
      quote,
      escape: quote,
      comment: '',
      escapesAll: false,
      quotesMarkers: draw(2) === 0,
    };
    const cell = () => {
      const content = some(1 + draw(2), () => words[draw(draw(6) ? 9 : words.length)]).join('');
      return draw(2) ? `"${content}"` : content;
    };
    const text = utf8(some(6, () => some(3, cell).join(delimiter)).join('\n'));
    const split = (line: number | null) => {
      const faults: number[] = [];
      const splitter = new RecordSplitter(
        dialect,
        line,
        (fault) => fault.kind === 'local' && faults.push(fault.line),
      );
      return [decodeText(splitter.push(text, true)), faults];
    };
    expect(split(1), `seed ${seed}`).toEqual(split(null));
  }
});

test('the survey sees a byte at every position', () => {
  const text = new Uint8Array(40).fill(10);
  expect(surveyText(text)).toEqual({ lines: 40, isAscii: true });
  for (const at of text.keys())
    expect(surveyText(text.with(at, 0x8a))).toEqual({ lines: 39, isAscii: false });
});

test('kernel-bytes.ts is built from its source', async (context) => {
  if (!hasClang()) context.skip('clang is missing');
  expect(readFileSync(rowKernelPath, 'utf8')).toBe(await buildRowKernel());
});
