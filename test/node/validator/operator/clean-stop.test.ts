// Goal: on macOS, a validator that was running when its computer went down does not simply start again.
// Method: a pid file from before and from after the start of this computer.
import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { checkCleanStop } from '../../../../node/validator/operator/restore.ts';

test('only a pid file from before the boot stops a validator, and only on macOS', async () => {
  const directory = temporaryFolder('clean-stop');
  onTestFinished(() => removeTemporaryFolder(directory));
  const file = join(directory, 'pid');
  await expect(checkCleanStop(file, 'darwin'), 'a clean stop').resolves.toBeUndefined();
  writeFileSync(file, '1\n');
  await expect(checkCleanStop(file, 'darwin'), 'a killed process').resolves.toBeUndefined();
  utimesSync(file, 1, 1);
  await expect(checkCleanStop(file, 'linux')).resolves.toBeUndefined();
  await expect(checkCleanStop(file, 'darwin')).rejects.toMatchObject({ code: 'NODE_UNCLEAN_STOP' });
});
