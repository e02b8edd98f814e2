// Goal: a command keeps its exit code when the removal of its temporary files is slow.
// Method: a process whose only file thread is blocked on a pipe for longer than the wait at exit.
import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { anwansi, newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';

const pathOf = (path: string) => JSON.stringify(join(packageRoot, path));
const source = `
import { open, openSync } from 'node:fs';
import { removeTemporaryFolder, temporaryFolder } from ${pathOf('node/base/temporary.ts')};
import { runProcess } from ${pathOf('node/cli/frame/frame.ts')};

open('pipe', 'r', () => {});
setTimeout(() => openSync('pipe', 'w'), 2_000);
removeTemporaryFolder(temporaryFolder('large'));
await runProcess({ version: '1', summary: '', commands: [] }, '/');
`;

test('a slow removal is not mistaken for a blocked read', async () => {
  const place = newPlace();
  onTestFinished(place.remove);
  const script = join(place.directory, 'main.mjs');
  writeFileSync(script, source);
  execFileSync('mkfifo', ['pipe'], { cwd: place.directory });
  const environment = { UV_THREADPOOL_SIZE: '1' };
  expect((await anwansi(['--unknown'], { place, script, environment })).exitCode).toBe(2);
  expect(readdirSync(place.temporary)).toEqual([]);
});
