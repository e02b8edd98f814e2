// Goal: an import also follows the schema of a program that was built for runtime 2.
// Method: build the shop of release 0.7.0, and read a file for it in a table in memory.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  builtProgram,
  emptyState,
  memoryAccess,
} from '../../../../node/authoring/memory-table/memory-access.ts';
import { rowsToImport } from '../../../../node/cli/table/import/import.ts';
import { prepareImport } from '../../../../node/client/typed/import/prepare.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import { buildDefinition } from '../../../support/definition/model.ts';
import { withOldRuntime } from '../../../support/definition/old-runtimes.ts';
import { arrayOf } from '../../../support/formats/workbook.ts';

test('the refusals of runtime 2 choose the readings, and its dropped fields stop the import', async () => {
  const folder = join(packageRoot, 'test/fixtures/release-0.7/shop/source');
  const program = await builtProgram(
    await buildDefinition('program.ts', { folder, build: withOldRuntime(2) }),
  );
  const owner = new Uint8Array(32);
  const access = memoryAccess(emptyState(owner, program, 0), owner);
  const file = memoryFile('f', Buffer.from('id,note,Branch,cents,city\nama,NULL,12,5,Reno\n'));
  const prepared = await prepareImport(access, 'importAccounts');
  const source = { file, options: { key: 'id', note() {} } };
  await expect(rowsToImport(access, prepared, source)).rejects.toThrow(
    '"city", but the schema drops',
  );
  const rows = await rowsToImport(access, prepared, { ...source, acceptLossOf: ['city'] });
  const value = { branch: '12', cents: 5, city: 'Reno' };
  expect(await arrayOf(rows())).toEqual([{ id: 'ama', value, line: 2 }]);
});
