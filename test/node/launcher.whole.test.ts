// Goal: on a Node that is too old, `anwansi` runs itself on its own Node and exits the same way as that
// process.
// Method: run the real launcher on a Node that fakes its version. Then run copies of the launcher with
// scripts in place of the bundled Node and of npm.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { packageRoot, script } from '../support/cli/anwansi-process.ts';

const scratch = mkdtempSync(join(tmpdir(), 'anwansi-launcher-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));
const copy = join(scratch, 'node', 'anwansi.mjs');
mkdirSync(join(scratch, 'node'));
copyFileSync(script, copy);

/** Starts a launcher on a Node that claims to have this version. */
function start(launcher: string, version: string, ...words: string[]) {
  const pretend = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  const musl = version.endsWith('musl')
    ? '; process.report.getReport = () => ({ header: {} })'
    : '';
  const old = `data:text/javascript,${encodeURIComponent(pretend + musl)}`;
  const env = { PATH: join(scratch, 'bin'), HOME: join(scratch, 'home') };
  const child = spawn(process.execPath, ['--import', old, launcher, ...words], { env });
  const told = { out: '', err: '' };
  child.stdout.on('data', (text) => (told.out += text));
  child.stderr.on('data', (text) => (told.err += text));
  const ended = once(child, 'close').then(([code, signal]) => ({ code, signal, ...told }));
  return { child, ended };
}

/** Writes a script in place of the bundled Node. */
function bring(text: string): void {
  const folder = join(scratch, 'node_modules', `node-${process.platform}-${process.arch}`, 'bin');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'node'), `#!${process.execPath}\n${text}\n`, { mode: 0o755 });
}

test('an old Node starts the bundled one, passing on arguments and exit code', async () => {
  const { code, err } = await start(script, '20.20.2', 'explain', 'NO_SUCH_CODE').ended;
  expect(err).toMatch(/^error CODE_UNKNOWN /);
  expect(code).toBe(3);
});

/** Installs a separate copy of the launcher, and a fake npm that runs the given shell script. */
function install(name: string, npm: string): string {
  for (const folder of [`${name}/node`, 'bin'])
    mkdirSync(join(scratch, folder), { recursive: true });
  writeFileSync(join(scratch, 'bin/npm'), `#!/bin/sh\nPATH=/usr/bin:/bin\n${npm}\n`, {
    mode: 0o755,
  });
  const launcher = join(scratch, name, 'node/anwansi.mjs');
  copyFileSync(script, launcher);
  return launcher;
}

/** A fake npm that installs a Node which prints the name of the requested package. */
const workingNpm = `bin="$4/node_modules/\${2%@*}/bin"; mkdir -p "$bin"
  printf '#!/bin/sh\\necho %s' "$2" > "$bin/node"; chmod +x "$bin/node"`;

test('an installed package fetches the same Node as a clone through npm, only once', async () => {
  const manifest = (path: string) => JSON.parse(readFileSync(join(packageRoot, path), 'utf8'));
  const name = `node-linux-${process.arch}`;
  const version = manifest('packaging/node/glibc/package.json').optionalDependencies[name];
  const launcher = install('fetching', workingNpm);
  const first = await start(launcher, '20.20.2').ended;
  expect(first).toMatchObject({ code: 0, out: `${name}@${version}\n` });
  expect(first.err).toMatch(/^Node 20.20.2 is too old for anwansi: npm fetches [^\n]*\n$/);
  expect(await start(launcher, '20.20.2').ended).toMatchObject({ out: first.out, err: '' });
  expect(readdirSync(join(scratch, 'fetching/.cache'))).toEqual([`${name}-${version}`]);
  // Node must not be a dependency, or npm would link it as the `node` of the user's project.
  const { dependencies, optionalDependencies } = manifest('package.json');
  expect(Object.keys({ ...dependencies, ...optionalDependencies }).join()).not.toMatch(
    /node-linux|anwansi-node/,
  );
});

test('if Node cannot be fetched, explains why, exits with 2 and leaves nothing behind', async () => {
  const launcher = install('offline', 'exit 1');
  const [offline, musl] = await Promise.all(
    ['20.20.2', '20.20.2-musl'].map((version) => start(launcher, version).ended),
  );
  expect(offline!.err).toMatch(
    /^anwansi needs Node 22.18 or later; this is 20.20.2\. .*ended with 1/m,
  );
  expect(musl!.err).toMatch(/^anwansi needs Node 22.18 [^\n]*this system has musl[^\n]*\n$/);
  expect([offline!.code, musl!.code]).toEqual([2, 2]);
  expect(readdirSync(join(scratch, 'offline/.cache'))).toEqual([]);
});

test('falls back to the user cache if the package folder is not writable', async () => {
  const launcher = install('shared', workingNpm);
  mkdirSync(join(scratch, 'home'));
  writeFileSync(join(scratch, 'shared/.cache'), '');
  expect((await start(launcher, '20.20.2').ended).code).toBe(0);
  expect(readdirSync(join(scratch, 'home/.cache/anwansi'))).toHaveLength(1);
});

test('a recent enough Node does not start the bundled one', async () => {
  bring(`console.log('the other')`);
  const versions = ['22.17.1', '23.5.0', '22.18.0'];
  const all = await Promise.all(versions.map((version) => start(copy, version).ended));
  // The copy has no program of its own to run, so it prints nothing.
  expect(all.map(({ out }) => out)).toEqual(['the other\n', 'the other\n', '']);
});

test('forwards arguments, signals and the exit status', async () => {
  bring('console.log(process.argv.slice(3).join()); process.exit(7)');
  const words = ['run', 'a b', '--json'];
  expect(await start(copy, '20.20.2', ...words).ended).toMatchObject({
    ...{ code: 7, out: 'run,a b,--json\n' },
  });
  const told = `process.on(signal, () => { console.log(signal); process.exit(9); });`;
  bring(`for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) ${told}
    setInterval(() => {}, 1_000);
    console.log('ready');`);
  const signalled = (['SIGINT', 'SIGTERM', 'SIGHUP'] as const).map(async (signal) => {
    const { child, ended } = start(copy, '20.20.2');
    await once(child.stdout, 'data');
    child.kill(signal);
    expect(await ended).toMatchObject({ code: 9, out: `ready\n${signal}\n` });
  });
  await Promise.all(signalled);
  bring(`process.kill(process.pid, 'SIGKILL')`);
  expect(await start(copy, '20.20.2').ended).toMatchObject({ code: null, signal: 'SIGKILL' });
});

test('the bundled Node notices when the launcher is killed', async () => {
  bring(`process.on('disconnect', () => { console.log('alone'); process.exit(0); });
    console.log('ready');`);
  const { child, ended } = start(copy, '20.20.2');
  await once(child.stdout, 'data');
  child.kill('SIGKILL');
  expect(await ended).toMatchObject({ signal: 'SIGKILL', out: 'ready\nalone\n' });
});

test('the exit of the shell that npm starts becomes SIGTERM, but that of another shell does not', async () => {
  bring(`process.on('SIGTERM', () => { console.log('SIGTERM'); process.exit(0); });
    setTimeout(() => { console.log('goes on'); process.exit(0); }, 3_000);
    console.log('ready');`);
  const lastWord = async (event: string): Promise<string> => {
    const env = { ...process.env, npm_package_name: 'anwansi', npm_lifecycle_event: event };
    const pretend = `Object.defineProperty(process.versions, 'node', { value: '20.20.2' })`;
    const old = `data:text/javascript,${encodeURIComponent(pretend)}`;
    // The second command stops the shell from replacing itself with the first.
    const line = '"$0" --import "$1" "$2"; true';
    const shell = spawn('sh', ['-c', line, process.execPath, old, copy], { env });
    let out = '';
    shell.stdout.on('data', (text) => {
      if (out === '') shell.kill('SIGTERM');
      out += text;
    });
    await once(shell.stdout, 'end');
    return out.trim().split('\n').at(-1)!;
  };
  expect(await Promise.all([lastWord('anwansi'), lastWord('start')])).toEqual([
    'SIGTERM',
    'goes on',
  ]);
});
