// Goal: the warning about a program's memory gives the advice that fits its cause.
// Method: build a program that fills its memory with an array, with each way to import Zod.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';

test.each([
  ["import { z } from 'zod'", "write `import * as z from 'zod'`"],
  ["import * as z from 'zod'", 'keep large data in rows'],
])('after %s, the advice is: %s', async (line, advice) => {
  const folder = temporaryFolder('project');
  onTestFinished(() => removeTemporaryFolder(folder));
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(join(packageRoot, 'node_modules/zod'), join(folder, 'node_modules/zod'));
  const source = `${line};
    const data = new Uint8Array(5e6);
    export const transact = (at) => data[z.number().parse(at)];`;
  writeFileSync(join(folder, 'program.js'), source);
  const warnings: string[] = [];
  await buildProgram(
    {
      name: 'roomy',
      version: '1',
      language: 'js',
      cut: { kind: 'lines' },
      sources: [folder],
      entry: 'program.js',
      isOwn: true,
      isTable: true,
    },
    { warn: (text) => void warnings.push(text) },
  );
  expect(warnings).toContainEqual(expect.stringContaining(`which is slower; ${advice}`));
});
