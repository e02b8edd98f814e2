// Goal: a collection whose algebra is an example program keeps its identity in later releases.
// Method: compare with the names that commit 4a8ff12 produced.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { bundledProgram } from '../../../../node/authoring/load-program.ts';
import { program } from '../../../../node/extras/collections/prove.ts';

test.each([
  ['mean', 'program-91483d3e260f113b782eb89dc2d85712966d70051d31a243999c033c'],
  ['mean-c', 'program-29e1f615fea6dcb64ddc848fdf4728d13d3076933c1e7bfb92a1bf12'],
])('the algebra of %s has its released name, unless its parameters differ', (example, name) => {
  const wasm = readFileSync(bundledProgram(example));
  expect(program(wasm).name).toBe(name);
  expect(program(wasm, { column: 2 }).name).not.toBe(name);
});
