// Goal: the commands for collections, folders and rules name the cause of a failure, and do so soon.
// Method: commands in this process, real folders, and servers on free ports that refuse or hang up.
// Runs with `npm run test:whole`.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { collectionCommands } from '../../node/cli/commands/collection.ts';
import { folderSync } from '../../node/cli/commands/folder.ts';
import { servePeer } from '../../node/replicate/node.ts';
import { script } from '../support/anwansi-process.ts';
import { runWords } from '../support/command-line.ts';
import { testFolder, testPeer } from '../support/peers.ts';

function shell() {
  const directory = testFolder();
  let watchMs = 0;
  const run = (line: string, ...more: string[]) =>
    runWords(
      [...collectionCommands, folderSync],
      [...line.split(' '), '--data-dir', 'data', ...more],
      {
        directory,
        interrupt: (give) => {
          if (line.includes('watch')) setTimeout(give, watchMs, 'SIGINT');
        },
      },
    );
  /** Watches for longer each time, until the command has said a text. */
  const watchUntil = async (line: string, text: string): Promise<string> => {
    for (watchMs = 600; watchMs < 20_000; watchMs *= 2) {
      const { err } = await run(line);
      if (err.includes(text)) return err;
    }
    throw new Error(`${line} does not say ${text}`);
  };
  return { directory, run, watchUntil };
}

test('sync ends when its server does', async () => {
  const { run } = shell();
  await run('collection new todos');
  // It does not have the collection, so the command waits until it hangs up.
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

test('commands that watch say that they are refused', async () => {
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

test('folder sync stores no data directory, and says how to begin on a stick', async () => {
  const { directory, run } = shell();
  for (const name of ['notes', 'stick']) mkdirSync(join(directory, name));
  expect((await run('folder sync notes --peer notes')).err).toContain('data directory of --peer');
  expect(existsSync(join(directory, 'notes/collections'))).toBe(false);
  expect((await run('folder sync . --name all')).err).toContain('its secret keys');
  expect((await run('folder sync notes --peer stick')).err).toContain('first run without --peer');
  await run('folder sync notes');
  expect((await run('folder sync notes --peer stick')).exitCode).toBe(0);
});

test('a value is stored as it was written, or refused', async () => {
  const { run } = shell();
  await run('collection new v');
  for (const value of ['-5', '6.02e+23', '{"a":[0.1]}', '"[x] done"']) {
    await run('collection put v k', value);
    expect((await run('collection get v k')).out).toBe(`${value}\n`);
  }
  for (const value of ['9007199254740993', '{"id":12345678901234567890}', '[1e999]'])
    expect((await run('collection put v k', value)).err).toContain('would be rounded');
  expect((await run('collection put v k', '[x] done')).err).toContain(`'"[x] text"'`);
  expect((await run('collection get v --params {}')).err).toContain('needs --program');
});

test('a blob that is written into a closed pipe is no bug', async () => {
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
