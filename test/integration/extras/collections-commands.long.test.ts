// Goal: the collection, folder and rules commands fail promptly and name the cause.
// Method: run the commands in this process, with real folders and with servers on free ports that
// refuse or close connections.
// Needs: namespaces
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { collectionCommands } from '../../../node/cli/collection/collection.ts';
import { folderCommands } from '../../../node/cli/collection/folder.ts';
import { servePeer } from '../../../node/extras/collections/node.ts';
import { script } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { testFolder, testPeer } from '../../support/network/collection-peers.ts';

function shell() {
  const directory = testFolder();
  let watchMs = 0;
  const run = (line: string, ...more: string[]) =>
    runWords(
      [...collectionCommands, ...folderCommands],
      [...line.split(' '), ...(line.includes('--data-dir') ? [] : ['--data-dir', 'data']), ...more],
      {
        directory,
        interrupt: (give) => {
          if (line.includes('watch')) setTimeout(give, watchMs, 'SIGINT');
        },
      },
    );
  /** Repeats a watch command for longer each time until its standard error contains `text`. */
  const watchUntil = async (line: string, text: string): Promise<string> => {
    for (watchMs = 600; watchMs < 20_000; watchMs *= 2) {
      const { err } = await run(line);
      if (err.includes(text)) return err;
    }
    throw new Error(`${line} does not say ${text}`);
  };
  const at = (path: string): string => join(directory, path);
  const write = (path: string, text = ''): void => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  };
  return { directory, at, write, run, watchUntil };
}

test('sync exits when the server closes the connection', async () => {
  const { run } = shell();
  await run('collection new todos');
  // The server does not have the collection, so the command waits until the connection closes.
  const peer = testPeer();
  const connect: typeof peer.connect = (to) => {
    const connection = peer.connect(to);
    setTimeout(connection.close, 100);
    return connection;
  };
  const server = await servePeer({ ...peer, connect }, { port: 0 });
  onTestFinished(server.close);
  const { exitCode, err } = await run(`collection sync todos --peer ${server.url}?token=secret`);
  expect(err).toContain(`the connection to ${server.url} has ended`);
  expect(exitCode).toBe(6);
});

test('watch commands report that the server refused them', async () => {
  const { run, watchUntil } = shell();
  await run('folder sync notes');
  const token = 'a'.repeat(32);
  const { url, close } = await servePeer(testPeer(), { port: 0, token });
  onTestFinished(close);
  for (const line of ['collection watch notes', 'folder sync notes --watch']) {
    const err = await watchUntil(`${line} --peer ${url}?token=wrong`, 'token');
    expect(err.match(/no connection to ws:.* token/g)).toHaveLength(1);
    await watchUntil(`${line} --peer ${url}?token=${token}`, 'has no collection');
  }
});

test('folder sync refuses to sync a data directory, and explains how to start with a USB stick', async () => {
  const { directory, run } = shell();
  for (const name of ['notes', 'stick']) mkdirSync(join(directory, name));
  expect((await run('folder sync notes --peer notes')).err).toContain('data directory of --peer');
  expect(existsSync(join(directory, 'notes/collections'))).toBe(false);
  expect((await run('folder sync . --name all')).err).toContain('its secret keys');
  expect((await run('folder sync notes --peer stick')).err).toContain('first run without --peer');
  await run('folder sync notes');
  expect((await run('folder sync notes --peer stick')).exitCode).toBe(0);
});

test('a folder keeps its collection when moved, and a copy or same-named folder cannot take it', async () => {
  const { at, write, run } = shell();
  write('work/notes/todo');
  write('home/notes/diary');
  await run('folder sync work/notes');
  cpSync(at('work/notes'), at('copy/notes'), { recursive: true });
  for (const folder of ['home/notes', 'copy/notes', 'new/notes'])
    expect((await run(`folder sync ${folder}`)).err).toMatch(/FOLDER_NAME_TAKEN.*work.notes/);
  expect((await run('folder sync home/notes --name home')).out).toBe('stored diary\n');
  renameSync(at('work/notes'), at('moved'));
  for (const path of ['home/notes/diary', 'moved/todo']) {
    rmSync(at(path));
    expect((await run(`folder sync ${dirname(path)}`)).out).toMatch(/^removed \w+\n$/);
  }
});

test('a folder joins a same-named folder of a peer only if it is empty or shares a file', async () => {
  const { write, run } = shell();
  for (const path of ['work/notes/todo', 'laptop/notes/todo']) write(path, 'order paper');
  write('home/notes/todo', 'call the doctor');
  await run('folder sync work/notes');
  const join = (name: string) =>
    run(`folder sync ${name}/notes --data-dir ${name}/data --peer data`);
  for (const _ of [1, 2]) expect((await join('home')).err).toContain('has none of these files');
  expect(await join('laptop')).toMatchObject({ exitCode: 0, out: '' });
  expect((await join('new')).out).toBe('written todo\n');
});

test('a folder is still recognized when only its state file remains', async () => {
  const { at, write, run } = shell();
  write('work/notes/todo');
  await run('folder sync work/notes --name notes');
  rmSync(at('data/collections/folders'), { recursive: true });
  for (const name of readdirSync(at('work/notes/.anwansi')))
    if (!name.endsWith('.json')) rmSync(at(`work/notes/.anwansi/${name}`));
  expect((await run('folder sync home/notes')).err).toContain('FOLDER_NAME_TAKEN');
  expect(await run('folder sync work/notes')).toMatchObject({ exitCode: 0, out: '' });
});

test('same-named folders on two peers merge only with --name, and keep their history', async () => {
  const { write, run } = shell();
  write('b/notes/theirs');
  await run('folder sync b/notes --data-dir other');
  for (const text of ['1', '2']) {
    write('a/notes/mine', text);
    await run('folder sync a/notes');
  }
  expect((await run('folder sync a/notes --peer other')).err).toContain('are two collections');
  expect((await run('folder sync third --name notes --peer other')).err).toContain(
    'another folder',
  );
  const { out } = await run('folder sync a/notes --name notes --peer other');
  expect(out).toBe('stored mine\nwritten theirs\n');
  expect((await run('folder sync b/notes --data-dir other')).out).toBe('written mine\n');
  expect((await run('folder sync a/notes --peer other')).exitCode).toBe(0);
  expect((await run('folder history a/notes mine')).out.trim().split('\n')).toHaveLength(3);
});

test('history lists versions, and restore puts them back', async () => {
  const { at, write, run } = shell();
  for (const text of ['1', '2', '3']) {
    for (const path of ['notes/a', 'notes/d/b']) write(path, text);
    await run('folder sync notes');
  }
  rmSync(at('notes/d'), { recursive: true });
  await run('folder sync notes');
  expect((await run('folder history notes')).out).toBe(
    'a  3 versions\nd/b  3 versions  (removed)\n',
  );
  const first = (await run('folder history notes notes/a')).out.split('\n')[2]!.slice(0, 8);
  for (const [words, path, text] of [
    ['a', 'notes/a', '2'],
    [`a ${first} --out old`, 'old', '1'],
    [`a ${first}`, 'notes/a', '1'],
    ['.', 'notes/d/b', '3'],
  ]) {
    expect((await run(`folder restore notes ${words}`)).exitCode).toBe(0);
    expect(readFileSync(at(path!), 'utf8')).toBe(text);
  }
  for (const words of ['none', 'a 00000000', 'd'])
    expect((await run(`folder restore notes ${words}`)).err).toContain('FOLDER_NO_VERSION');
  expect((await run('folder sync notes')).out).toBe('stored d/b\nstored a\n');
});

test('sync explains why a directory is not a peer, and refuses a different collection', async () => {
  const { at, write, run } = shell();
  for (const data of ['data', 'phone']) await run(`collection new todos --data-dir ${data}`);
  await run('folder sync notes');
  write('file');
  symlinkSync(at('data'), at('link'));
  for (const [peer, told] of Object.entries({
    phone: 'are two collections',
    missing: 'no such directory',
    file: 'is a file',
    link: 'own directory',
    notes: 'is a synchronized folder',
  })) {
    const { exitCode, out, err } = await run(`collection sync todos --peer ${peer}`);
    expect([exitCode > 0, out, err]).toEqual([true, '', expect.stringContaining(told)]);
  }
  mkdirSync(at('stick'));
  expect((await run('collection sync none --peer stick')).exitCode).toBe(3);
  expect(readdirSync(at('stick'))).toEqual([]);
  expect((await run('collection remove todos none')).err).toContain('nothing was removed');
  expect((await run('folder sync file/inner')).err).toContain('is a file');
  expect((await run('collection list')).out).not.toContain('inner');
});

const canMount = spawnSync('unshare', ['-rm', 'true']).status === 0;

// This test needs a mount namespace, which some systems deny to ordinary users.
test.skipIf(!canMount)(
  'a disk inside a folder can be mounted and unmounted without losing its files',
  () => {
    const { directory, write } = shell();
    write(
      'steps.mjs',
      `import { execSync } from 'node:child_process';
    import { files, openNodePeer, syncFolder } from '${new URL('../../../node/extras/collections/node.ts', import.meta.url)}';
    const collection = openNodePeer().collection('f', files);
    for (const [command, root, acceptDisks] of JSON.parse(process.argv[2])) {
      execSync(command);
      const events = await syncFolder(collection, root, { acceptDisks });
      console.log(events.map(({ kind, path }) => kind + ' ' + path).sort().join());
    }`,
    );
    const steps = [
      [
        'mkdir -p "a/a disk" usb; touch usb/x usb/y; mount --bind usb "a/a disk"',
        'a',
        'stored a disk/x,stored a disk/y',
      ],
      [
        'mkdir -p "b/a disk"; mount -t tmpfs none "b/a disk"',
        'b',
        'written a disk/x,written a disk/y',
      ],
      ['touch "b/a disk/z"', 'b', 'stored a disk/z'],
      ['umount "a/a disk"', 'a', 'skipped a disk/'],
      // Simulate a folder whose disks were never recorded.
      ['rm a/.anwansi/*.disks', 'a', 'skipped a disk/'],
      ['rm usb/y; mount --bind usb "a/a disk"', 'a', 'removed a disk/y,written a disk/z'],
      ['mount -t tmpfs none "a/a disk"', 'a', 'skipped a disk/'],
      ['umount "b/a disk"; rmdir "b/a disk"', 'b', 'skipped a disk/'],
      ['true', 'b', 'written a disk/x,written a disk/z', true],
      ['mount -t tmpfs none "b/a disk"', 'b', 'skipped a disk/'],
      ['umount "b/a disk"; rm "b/a disk"/*', 'b', 'removed a disk/x,removed a disk/z'],
    ];
    const given = JSON.stringify(
      steps.map(([command, root, , accept]) => [command, root, accept === true]),
    );
    const options = { cwd: directory, encoding: 'utf8', timeout: 100_000 } as const;
    const out = execFileSync('unshare', ['-rm', process.execPath, 'steps.mjs', given], options);
    expect(out.trimEnd().split('\n')).toEqual(steps.map((step) => step[2]));
  },
);

test('a value is either stored exactly as written or refused', async () => {
  const { run } = shell();
  await run('collection new v');
  for (const value of ['-5', '[-0]', '{"a:":":"}', '6.02e+23', '{"a":[0.1]}', '"[x] done"']) {
    await run('collection put v k', value);
    expect((await run('collection get v k')).out).toBe(`${value}\n`);
  }
  for (const value of [
    '9007199254740993',
    '{"id":12345678901234567890}',
    '[1e999]',
    '1e-999',
    '0.12345678901234567891',
  ])
    expect((await run('collection put v k', value)).err).toContain('would be rounded');
  expect((await run('collection put v k', '[{"a":1,"a":2}]')).err).toContain('duplicate field');
  expect((await run('collection put v k', '1.50e2')).exitCode).toBe(0);
  expect((await run('collection put v k', '[x] done')).err).toContain(`'"[x] text"'`);
  expect((await run('collection get v --params {}')).err).toContain('needs --program');
});

test('writing a blob to a closed pipe reports OUTPUT_UNWRITABLE', async () => {
  const { directory, run } = shell();
  writeFileSync(join(directory, 'long'), Buffer.alloc(2_000_000));
  await run('collection new v');
  await run('collection put v k --file long');
  execFileSync('mkfifo', ['pipe'], { cwd: directory });
  const reader = spawn('head', ['-c', '1', 'pipe'], { cwd: directory });
  onTestFinished(() => void reader.kill());
  expect((await run('collection get v k --out pipe')).err).toContain('OUTPUT_UNWRITABLE');
});

test('rules check reads TypeScript in any project, and says why a file does not load', () => {
  const cwd = testFolder();
  const check = (name: string, content?: string | Buffer) => {
    if (content !== undefined) writeFileSync(join(cwd, name), content);
    const options = { cwd, encoding: 'utf8', timeout: 30_000 } as const;
    return spawnSync(process.execPath, [script, 'rules', 'check', join(cwd, name)], options);
  };
  writeFileSync(join(cwd, 'package.json'), '{"type":"commonjs"}');
  const text = `import { rules } from 'anwansi/react';
    export const all = rules({ drop: { takes: ['a'], gives: (): never[] => [] } });
    export const examples = [['a', {}]];`;
  expect(check('good.ts', text)).toMatchObject({ status: 0, stderr: '' });
  expect(check('none.mjs').stderr).toContain('there is no such file');
  expect(check('wide.mjs', Buffer.from(`\ufeff${text}`, 'utf16le')).stderr).toContain('UTF-16');
  expect(check('stuck.mjs', 'await new Promise(() => {});').stderr).toContain('never happens');
});
