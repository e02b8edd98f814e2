// Goal: a full disk is reported as a full disk, both when a node starts and when operator files are
// created.
// Method: a small private file system that is filled completely; as a control, space is then freed.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';

const apart = ['--map-root-user', '--mount'];
const mayMount = spawnSync('unshare', [...apart, 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status;

const script = `
  import { rmSync, writeFileSync } from 'node:fs';
  import { makeKeys } from './node/validator/operator/keys.ts';
  import { operatorPaths } from './node/base/paths.ts';
  import { openLevelStore } from './node/validator/storage/level.ts';
  const root = process.argv[1];
  const paths = await operatorPaths(root + '/node');
  const told = [];
  const tell = (work) => work.then(() => told.push('done'), ({ code, message }) => told.push(code, message));
  const open = () => openLevelStore({ directory: root + '/store', network: new Uint8Array(32) });
  const store = await open();
  await store.batch([{ bucket: 'vote', key: Uint8Array.of(1), value: new Uint8Array(50_000) }], { durable: true });
  await store.close();
  try {
    for (let at = 0; ; at++) writeFileSync(root + '/filler' + (at % 2), new Uint8Array(4_096), { flag: 'a' });
  } catch {}
  await tell(open());
  await tell(makeKeys(paths));
  rmSync(root + '/filler0');
  await tell(open());
  await tell(makeKeys(paths));
  console.log(JSON.stringify(told));
  process.exit(0);`;

// Requires a system on which a process may mount a private file system.
test.skipIf(mayMount !== 0)(
  'a full disk is reported as STORE_NO_SPACE, not as a permission error',
  () => {
    const root = mkdtempSync(join(tmpdir(), 'anwansi-full-'));
    const mounted = 'mount -t tmpfs -o size=4m tmpfs "$0" && exec "$@" "$0"';
    const run = [process.execPath, '--no-warnings', '--input-type=module', '-e', script];
    const words = [...apart, 'sh', '-c', mounted, root, ...run];
    const told = JSON.parse(execFileSync('unshare', words, { cwd: packageRoot, encoding: 'utf8' }));
    rmdirSync(root);
    const full = ['STORE_NO_SPACE', expect.stringMatching(/^no space left for .*; free some/)];
    expect(told).toEqual([...full, ...full, 'done', 'done']);
  },
);
