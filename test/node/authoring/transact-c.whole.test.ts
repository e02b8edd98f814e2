// Goal: the manual's program of transactions in C builds as a table's project, and runs as described.
// Method: take its files from the page, run `program build`, and run a group in a sandbox process.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { hasClang } from '../../../node/authoring/languages/c.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import { hex } from '../../../protocol/bytes.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { never, openSandbox } from '../../support/execution/sandbox.ts';
import { filesOf } from '../../support/manual/page.ts';
import { openKit } from '../../support/programs/project.ts';
import { groupOf } from '../../support/spec/group-vectors.ts';
import { viewOfLines } from '../../support/tables/trie-model.ts';

const { directory, project, remove, run } = openKit();
afterAll(remove);
const { pool, file } = openSandbox();

test('the program reads, writes, lists, refuses and traps', async (context) => {
  if (!hasClang()) context.skip('clang is missing');
  project('seats', null, filesOf('docs/reference/transactions.md', 'seats/'));
  expect(await run('build', 'seats')).toMatchObject({ exitCode: 0 });
  const program = readFileSync(join(directory, 'seats', 'seats.wasm'));

  const reserved = [
    ['row7/b', 'Kofi'],
    ['row7/a', { message: 'Ama' }],
    ['row8/,"message":', 'x'.repeat(16_382)],
  ];
  const lines = [...reserved, ['row7/a', 'Esi'], ['row7/', null], ['row8/', null], ['row', null]];
  const texts = lines.map((line) => JSON.stringify(line));
  const group = groupOf('', program, [{ lines: texts }]);
  const tries = new LocalTries();
  tries.add(viewOfLines(group.rows, '/'));
  const blobs = new TableBlobs();
  const sandbox = { executor: pool(), programPath: file(program), signal: never };
  const result = await driveTable(runGroup(group), { blobs, tries, sandbox });

  const { outcomes } = groupLogCodec.decode(blobs.get(result.log.cid)!);
  expect(linesOfBytes(outcomes![0]!).map((line) => JSON.parse(line))).toEqual([
    ...reserved.map(() => ['done', true]),
    ['refused', 'the seat is taken'],
    ['done', [reserved[1], reserved[0]]],
    ['trapped', 'trap'],
    ['invalid', 'a read asks for neither a key nor an allowed range'],
  ]);
  const after = viewOfLines([...group.rows, ...texts.slice(0, reserved.length)], '/');
  expect(hex(result.root)).toBe(hex(after.root));
});
