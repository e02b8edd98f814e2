// Goal: only rewriter 3 admits `anw_transact` and its one import (Z140), and only a table runs such a program.
// Method: small assembled modules that each differ from an admitted one in one respect.
import { expect, test } from 'vitest';
import { judgeProgram, openProgram, transact } from '../../../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../../../node/sandbox/executor/thread.ts';
import {
  assemble,
  type FunctionSource,
  harmless,
  type ImportSource,
  i32,
  i64,
  op,
  program,
  smallMemory,
} from '../../../fixtures/programs/assemble.ts';
import { readImport, transactProgram } from '../../../fixtures/programs/transact.ts';
import { never, parameters, plenty } from '../../../support/execution/sandbox.ts';

const nothing = op.i64(0n);
const entry: FunctionSource = {
  name: 'anw_transact',
  params: [i32, i32],
  results: [i64],
  body: nothing,
};
const [marker, allocation] = harmless as [FunctionSource, FunctionSource];
const importing = (...imports: ImportSource[]) => transactProgram(nothing, { imports });
const exporting = (...functions: FunctionSource[]) =>
  assemble({ imports: [readImport], functions, memory: smallMemory });
const noise = { params: [i32, i32, i32, i32, i32], results: [i64], body: nothing };
const name = (text: string) => [text.length, ...Buffer.from(text)];
const importOfGlobal = { id: 2, content: [1, ...name('anw'), ...name('read'), 3, i32, 0] };

function verdict(bytes: Uint8Array, rewriter: number): string {
  const judgement = judgeProgram(bytes, rewriter);
  return judgement.kind === 'ok' ? 'ok' : judgement.code;
}

test.each<[string, Uint8Array, string]>([
  ['the import', importing(readImport), 'ok'],
  ['no import', importing(), 'ok'],
  ['the exports of a job too', exporting(...harmless, entry), 'ok'],
  ['the import as an export of its own', importing({ ...readImport, exported: 'read' }), 'ok'],
  ['the import twice', importing(readImport, readImport), 'PROGRAM_IMPORTS'],
  ['another module', importing({ ...readImport, module: 'env' }), 'PROGRAM_IMPORTS'],
  ['another name', importing({ ...readImport, name: 'write' }), 'PROGRAM_IMPORTS'],
  ['other parameters', importing({ ...readImport, params: [i32] }), 'PROGRAM_IMPORTS'],
  ['another result', importing({ ...readImport, results: [i64] }), 'PROGRAM_IMPORTS'],
  [
    'a global under that name',
    transactProgram(nothing, { imports: [], raw: [importOfGlobal] }),
    'PROGRAM_IMPORTS',
  ],
  ['the import, but no anw_transact', exporting(...harmless), 'PROGRAM_IMPORTS'],
  [
    'another type of anw_transact',
    exporting(marker, allocation, { ...entry, params: [i32] }),
    'PROGRAM_EXPORT_TYPE',
  ],
  [
    'the import as an export of the ABI',
    assemble({
      imports: [{ ...readImport, exported: 'anw_alloc' }],
      functions: [{ ...allocation, name: null }, marker, entry],
      memory: smallMemory,
    }),
    'PROGRAM_EXPORT_TYPE',
  ],
  ['no anw_alloc', exporting(marker, entry), 'PROGRAM_MISSING_EXPORT'],
  [
    'neither anw_transact nor anw_map',
    assemble({ functions: [marker, allocation], memory: smallMemory }),
    'PROGRAM_MISSING_EXPORT',
  ],
  [
    'the exports of rewriter 2',
    transactProgram(nothing, {
      functions: ['anw_encode', 'anw_decode'].map((name) => ({ ...noise, name })),
    }),
    'PROGRAM_UNKNOWN_EXPORT',
  ],
])('rewriter 3 judges a program with %s', (_, bytes, expected) => {
  expect(verdict(bytes, 3)).toBe(expected);
});

test.each([1, 2])('rewriter %i admits neither the import nor the export', (rewriter) => {
  const programs = [program(), exporting(...harmless, entry), program({}, [entry])];
  expect(programs.map((bytes) => verdict(bytes, rewriter))).toEqual([
    'ok',
    'PROGRAM_IMPORTS',
    'PROGRAM_UNKNOWN_EXPORT',
  ]);
});

test('rewriter 3 treats any other program as rewriter 1 does', () => {
  expect(judgeProgram(program(), 3)).toEqual(judgeProgram(program(), 1));
});

test('a sandbox runs no part of a job with a program of transactions', async () => {
  const executor = threadExecutor();
  const endsOf = async (bytes: Uint8Array) => {
    const programPath = await executor.files.write(bytes);
    const items = [{ kind: 'file', path: programPath }] as const;
    const fuel = { item: plenty, combine: plenty, fold: plenty };
    const outcomes = [
      await executor.runSubtask({ programPath, parameters, items, plan: [0], fuel }, never),
      await executor.fold(programPath, [parameters, parameters], fuel, never),
      ...(await Promise.all([1, 2, 3].map((one) => executor.admit!(programPath, one, never)))),
    ];
    return outcomes.map((one) => (one.kind === 'local' ? one.class : one.kind));
  };
  expect(await endsOf(program())).toEqual(['done', 'ok', 'ok', 'ok', 'ok']);
  for (const bytes of [exporting(...harmless, entry), program({}, [entry])])
    expect(await endsOf(bytes)).toEqual([...new Array(4).fill('inadmissible'), 'ok']);
});

test('a trap names its function, although the import has moved its index', () => {
  const opened = openProgram(transactProgram(op.unreachable));
  expect(transact(opened, { input: parameters, fuel: plenty }, () => null)).toMatchObject({
    reason: expect.stringMatching(/ in anw_transact$/),
  });
});
