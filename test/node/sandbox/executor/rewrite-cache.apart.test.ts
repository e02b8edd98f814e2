// Goal: a cache never changes what the rewriter returns, and a sandbox can only read rewritten code.
// Method: compare with the plain rewriter on seeded mutations of a real program; probe a real child.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, test, vi } from 'vitest';
import { folderMemo } from '../../../../node/base/cache/entries.ts';
import { installMemo, remembered } from '../../../../node/base/cache/memo.ts';
import { rewriteProgram } from '../../../../node/sandbox/executor/rewrite.ts';
import { childCommand, probeHardening } from '../../../../node/sandbox/executor/sandbox.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { type Instrumented, instrument } from '../../../../protocol/wasm/instrument.ts';
import { protocolLimits } from '../../../../protocol/wasm/limits.ts';
import { parseModule } from '../../../../protocol/wasm/parse.ts';
import { newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
const folder = join(directory, 'cache');
mkdirSync(folder);
const memo = folderMemo(folder, 'one');
const write = vi.fn(memo.write);
installMemo({ ...memo, write });
afterAll(remove);

const program = new Uint8Array(
  readFileSync(join(packageRoot, 'programs/jobs/topwords/topwords.wasm')),
);
const { sections } = parseModule(program, protocolLimits, 'none');
const plain = (made: Instrumented) => (made.kind === 'ok' ? hex(made.bytes) : made);
const flipped = (at: number): Uint8Array => program.with(at, program[at]! ^ 1);

test('programs that differ only in their data share an entry', () => {
  for (const bytes of [program, program, flipped(sections.get(11)!.end - 1)])
    expect(plain(rewriteProgram(bytes, 1))).toBe(plain(instrument(bytes)));
  expect(write).toHaveBeenCalledTimes(1);
});

test('a change in any section gives what the plain rewriter gives', () => {
  const places = [...sections.values()].map(({ start, end }) =>
    fc.integer({ min: start, max: end - 1 }),
  );
  fc.assert(
    fc.property(fc.oneof(...places).map(flipped), (bytes) => {
      expect(plain(rewriteProgram(bytes, 1))).toEqual(plain(instrument(bytes)));
    }),
    { seed: 39, numRuns: 60 },
  );
});

test('another version of the code finds no entry', async () => {
  await remembered('sql', [], async () => Uint8Array.of(1));
  expect(memo.read('sql', [])).toEqual(Uint8Array.of(1));
  expect(folderMemo(folder, 'two').read('sql', [])).toBeNull();
});

test('a sandbox reads rewritten code, no other entry, and writes nothing', async () => {
  const entry = (kind: string) =>
    join(folder, readdirSync(folder).find((name) => name.startsWith(kind))!);
  const tries = [
    [entry('rewritten'), 'r'],
    [entry('rewritten'), 'a'],
    [entry('sql'), 'r'],
  ];
  const probe = join(directory, 'probe.mjs');
  writeFileSync(
    probe,
    `import { openSync } from 'node:fs';
    for (const how of ${JSON.stringify(tries)})
      try { openSync(...how); console.log('ok'); } catch ({ code }) { console.log(code); }`,
  );
  const { command, args } = childCommand(await probeHardening(), [], probe);
  expect(String(execFileSync(command, args, { env: {} }))).toBe(
    'ok\nERR_ACCESS_DENIED\nERR_ACCESS_DENIED\n',
  );
});
