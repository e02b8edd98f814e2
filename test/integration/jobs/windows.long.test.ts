// Goal: a query can be submitted and verified with Node for Windows.
// Method: run the workflow's smoke test under Wine. WINDOWS_NODE is the node.exe of Node 22, because
// Node 24 crashes there.
// Needs: wine
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';

const { WINDOWS_NODE: node, PATH } = process.env;

// Needs Wine and that Node, which `.ci/long tools` installs.
test.skipIf(node === undefined)('the client works under Wine (needs WINDOWS_NODE)', () => {
  const { directory, temporary, remove } = newPlace();
  const env = { PATH, HOME: temporary, WINEPREFIX: directory, WINEDEBUG: '-all', LANG: 'C.UTF-8' };
  // Node for Windows cannot write to a Unix pipe.
  const log = join(temporary, 'log');
  const out = openSync(log, 'a');
  const run = (command: string, ...words: string[]) =>
    spawnSync(command, words, { cwd: packageRoot, env, stdio: ['ignore', out, out], timeout: 9e5 });
  onTestFinished(() => {
    run('wineserver', '--kill');
    closeSync(out);
    remove();
  });
  run('wine', 'winecfg', '-v', 'win10');
  const smoke = run('wine', node!, 'test/support/systems/client-smoke.mts', 'node/anwansi.mjs');
  expect(readFileSync(log, 'utf8')).toContain('passed on win32');
  expect(smoke.status).toBe(0);
});
