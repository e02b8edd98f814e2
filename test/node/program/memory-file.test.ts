// Goal: a stream of strings is rejected, because it may have lost line breaks or bytes.
// Method: read one file as bytes, as decoded text and as lines.
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { memoryFile } from '../../../node/program/input.ts';

const stream = () => Readable.from([Buffer.from('1\n2\n')], { objectMode: false });
const read = (data: unknown) =>
  Readable.from(memoryFile('numbers', data as Readable).open()).toArray();

test('reads a stream of bytes', async () => {
  expect(Buffer.concat(await read(stream())).toString()).toBe('1\n2\n');
});

test.each([
  ['decoded text', () => stream().setEncoding('utf8')],
  ['lines', () => createInterface(stream())[Symbol.asyncIterator]()],
])('rejects a stream of %s', async (_, open) => {
  await expect(read(open())).rejects.toMatchObject({ code: 'INPUT_UNREADABLE' });
});
