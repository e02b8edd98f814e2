// Goal: a stream gives the same input whether it yields bytes or strings.
// Method: read one text through both kinds of Node stream.
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { memoryFile } from '../../../node/program/input.ts';

test.each([[['Lom', 'é\n']], [[Buffer.from('Lomé\n')]]])('reads the chunks %j', async (chunks) => {
  const read = await Readable.from(memoryFile('cities', Readable.from(chunks)).open()).toArray();
  expect(Buffer.concat(read).toString()).toBe('Lomé\n');
});
