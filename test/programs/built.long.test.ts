// Goal: every bundled program, and its port to another language, matches a build from its source byte
// for byte.
// Method: compare the committed bytes with a local build.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { buildProgram, hasClang, programPath, programs, twins } from '../../programs/build.ts';
import { buildSqlSide, sqlSidePath } from '../../programs/runtime/sql/build.ts';

const all = { ...programs, ...twins };

test.for(Object.keys(all) as (keyof typeof all)[])('%s', async (name, context) => {
  if (all[name].language === 'c' && !hasClang()) context.skip('clang is missing');
  expect(Buffer.compare(await buildProgram(name), readFileSync(programPath(name)))).toBe(0);
});

test('side.wasm is built from its sources', async (context) => {
  if (!hasClang()) context.skip('clang is missing');
  expect(Buffer.compare(await buildSqlSide(), readFileSync(sqlSidePath))).toBe(0);
});
