// Goal: two folders converge, no edit is lost, and nothing is written outside the folders.
// Method: real files and two peers that sync occasionally; seeded edits; a writer that sends invalid
// paths.
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { putBlob } from '../../../../node/extras/collections/index.ts';
import {
  type FolderOptions,
  files,
  folderHistory,
  restoreFiles,
  syncFolder,
} from '../../../../node/extras/collections/node.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { chance } from '../../../simulation/random.ts';
import { meet, testFolder, testPeer } from '../../../support/network/collection-peers.ts';

function device(name: string, root = join(testFolder(), 'folder')) {
  const peer = testPeer();
  const collection = peer.collection('folder', files);
  fs.mkdirSync(root, { recursive: true });
  return {
    ...{ peer, collection, root },
    sync: (options: FolderOptions = {}) =>
      syncFolder(collection, root, { device: name, ...options }),
    mode: (path: string): string => (fs.statSync(join(root, path)).mode & 0o7777).toString(8),
    chmod: (path: string, mode: number): void => fs.chmodSync(join(root, path), mode),
    write: (path: string, text: string): void => {
      fs.mkdirSync(dirname(join(root, path)), { recursive: true });
      fs.writeFileSync(join(root, path), text, 'latin1');
    },
    remove: (path: string): void => fs.rmSync(join(root, path), { recursive: true }),
    read: (): Record<string, string> =>
      Object.fromEntries(
        (fs.readdirSync(root, { recursive: true }) as string[])
          .filter((path) => !path.startsWith('.anwansi') && fs.lstatSync(join(root, path)).isFile())
          .map((path) => [path, fs.readFileSync(join(root, path), 'latin1')]),
      ),
  };
}
type Device = ReturnType<typeof device>;

const exchange = (a: Device, b: Device): Promise<void> =>
  meet([a.peer, b.peer], a.collection, b.collection);

async function settle(a: Device, b: Device): Promise<Record<string, string>> {
  for (let round = 0; round < 3; round++) {
    await Promise.all([a.sync(), b.sync()]);
    await exchange(a, b);
  }
  expect([await a.sync(), await b.sync()]).toEqual([[], []]);
  expect(b.read()).toEqual(a.read());
  return a.read();
}

test('syncs files, removals, modes, long names and a file that replaces a folder', async () => {
  const [a, b] = [device('a'), device('b')];
  const long = `${'漢'.repeat(80)}/${'字'.repeat(80)}`;
  const all = { 'x/y': 'one', $empty: '', [long]: 'two', run: '#!' };
  for (const [path, text] of Object.entries(all)) a.write(path, text);
  fs.chmodSync(join(a.root, 'run'), 0o755);
  expect(await settle(a, b)).toEqual(all);
  expect(fs.statSync(join(b.root, 'run')).mode & 0o100).toBe(0o100);
  b.remove('x');
  b.write('x', 'file');
  b.remove(long);
  expect(await settle(a, b)).toEqual({ x: 'file', $empty: '', run: '#!' });
});

test('text merges in its own encoding, conflicts keep both files, and a change beats a removal', async () => {
  const [a, b] = [device('laptop'), device('desk')];
  const start = { 'list.txt': 'caf\xe9\r\nb\r\nc\r\n', 'same.txt': 'x\n', 'doomed.txt': 'x\n' };
  for (const [path, text] of Object.entries(start)) a.write(path, text);
  await settle(a, b);
  for (const text of ['1', 'th\xe9']) {
    a.write('list.txt', `${text}\r\nb\r\nc\r\n`);
    await a.sync();
  }
  a.write('same.txt', 'a\n');
  a.remove('doomed.txt');
  await a.sync();
  // These changes reach the store before the edits below are stored.
  await exchange(a, b);
  b.write('list.txt', 'caf\xe9\r\nb\r\nC\r\n');
  b.write('same.txt', 'b\n');
  b.write('doomed.txt', 'kept\n');
  const end = await settle(a, b);
  const copy = Object.keys(end).find((path) =>
    /^same \(conflict, laptop, \d{4}-.*\)\.txt$/.test(path),
  );
  expect(end).toEqual({
    'list.txt': 'th\xe9\r\nb\r\nC\r\n',
    'same.txt': 'b\n',
    [copy!]: 'a\n',
    'doomed.txt': 'kept\n',
  });
});

test.each([1, 2, 3, 4])('no added line is lost, seed %i', async (seed) => {
  const { below } = chance(seed, 'edits');
  const [a, b] = [device('a'), device('b')];
  const added: string[] = [];
  for (let step = 0; step < 50; step++) {
    const [one, kind] = [[a, b][below(2)]!, below(8)];
    if (kind < 3) {
      const path = `${below(2)}.txt`;
      const lines = one.read()[path]?.split(/(?<=\n)/) ?? [];
      lines.splice(below(lines.length + 1), 0, `line ${step}\n`);
      added.push(`line ${step}\n`);
      one.write(path, lines.join(''));
    } else await (kind < 6 ? one.sync() : exchange(a, b));
  }
  const text = Object.values(await settle(a, b)).join('');
  expect(added.filter((line) => !text.includes(line))).toEqual([]);
});

test('a lost store, lost sync state or an interrupted run neither removes nor reverts files', async () => {
  const [a, b] = [device('a'), device('b')];
  a.write('f', '1\n');
  await settle(a, b);
  const [own, saved] = [join(b.root, '.anwansi'), join(testFolder(), 'saved')];
  fs.cpSync(own, saved, { recursive: true });
  a.write('f', '2\n');
  await settle(a, b);
  fs.cpSync(saved, own, { recursive: true });
  a.write('f', '3\n');
  await a.sync();
  await exchange(a, b);
  expect(await settle(a, b)).toEqual({ f: '3\n' });
  b.remove('.anwansi');
  expect(await settle(a, b)).toEqual({ f: '3\n' });
  expect(await device('new', b.root).sync()).toEqual([{ kind: 'stored', path: 'f' }]);
});

test('a folder that is moved during a run loses no file', async () => {
  const a = device('a');
  a.write('f', '1\n');
  a.write('g', '2\n');
  await a.sync();
  const { replicator } = a.collection;
  const places = replicator.places.bind(replicator);
  vi.spyOn(replicator, 'places').mockImplementationOnce((prefix) => {
    fs.renameSync(a.root, `${a.root} moved`);
    return places(prefix);
  });
  await expect(a.sync()).rejects.toThrow('was moved or removed');
  expect(fs.existsSync(a.root)).toBe(false);
  expect(await syncFolder(a.collection, `${a.root} moved`)).toEqual([]);
});

test('a file that is restored after a killed run is kept', async () => {
  const a = device('a');
  a.write('edited', '1\n');
  a.write('removed', '2\n');
  await a.sync();
  a.write('edited', 'other\n');
  a.remove('removed');
  // A killed run does not replace the state file at its end. A hard link preserves the old file.
  const state = join(a.root, '.anwansi', `${a.collection.id}.json`);
  fs.linkSync(state, `${state}.old`);
  await a.sync();
  fs.renameSync(`${state}.old`, state);
  fs.appendFileSync(state, '\n[["edi');
  a.write('edited', '1\n');
  a.write('removed', '2\n');
  await a.sync();
  expect(a.read()).toEqual({ edited: '1\n', removed: '2\n' });
});

test('a run can be stopped in the middle of a file, and drafts of killed runs are removed', async () => {
  const a = device('a');
  a.write('f', '1\n');
  for (const name of ['old', 'new']) a.write(`.anwansi/${name}.draft`, '');
  fs.utimesSync(join(a.root, '.anwansi/old.draft'), 0, 0);
  const stop = new AbortController();
  vi.spyOn(a.collection.replicator, 'read').mockImplementationOnce(async () => {
    stop.abort(new Error('stopped'));
    return [];
  });
  await expect(syncFolder(a.collection, a.root, stop)).rejects.toThrow('stopped');
  expect(fs.globSync('*.draft', { cwd: join(a.root, '.anwansi') })).toEqual(['new.draft']);
});

test('a replaced file keeps its mode, and a skipped name is reported', async () => {
  const [a, b] = [device('a'), device('b')];
  a.write('f', '1\n');
  await settle(a, b);
  fs.chmodSync(join(b.root, 'f'), 0o666);
  a.write('f', '2\n');
  await settle(a, b);
  expect(fs.statSync(join(b.root, 'f')).mode & 0o777).toBe(0o666);
  for (const path of ['.../x', '.git/config']) a.write(path, '');
  expect(await a.sync()).toMatchObject([{ kind: 'skipped', path: '...' }]);
});

test('a writer cannot escape the folder, links are not followed, and missing content is skipped', async () => {
  const a = device('a');
  const outside = dirname(a.root);
  fs.writeFileSync(join(outside, 'secret'), 'secret');
  fs.symlinkSync(outside, join(a.root, 'link'));
  const blob = await putBlob(a.collection, utf8('bad'));
  const paths = [
    '../x',
    '/x',
    'a/../../x',
    '.git/config',
    '.GIT./x',
    '.anwansi/x',
    'link/secret',
    'link',
    'a\0',
  ];
  for (const path of [...paths, 'good']) await a.collection.put(`/${path}`, { path, blob });
  await a.collection.put('/other', { path: 'elsewhere', blob });
  await a.collection.put('/late', { path: 'late', blob: '0'.repeat(64) });
  const events = (await a.sync()).map(({ kind, path }) => `${kind} ${path}`);
  expect(events.sort()).toEqual([
    'skipped late',
    'skipped link',
    'skipped link/secret',
    'written good',
  ]);
  expect(fs.readdirSync(outside).sort()).toEqual(['folder', 'secret']);
  expect(fs.readdirSync(a.root).sort()).toEqual(['.anwansi', 'good', 'link']);
  expect(fs.readFileSync(join(outside, 'secret'), 'utf8')).toBe('secret');
});

test('on a case-insensitive disk, removing one spelling of a name keeps the file', async () => {
  const a = device('a');
  a.write('x', 'kept');
  await a.sync();
  fs.renameSync(join(a.root, 'x'), join(a.root, 'X'));
  // Such a disk lists X but also finds it as x. The signal is first checked after the listing, so x is
  // created there.
  const alias = (): void => void (fs.existsSync(join(a.root, 'x')) || a.write('x', 'kept'));
  const signal = Object.assign(new AbortController().signal, { throwIfAborted: alias });
  await a.collection.remove('/x');
  expect(await syncFolder(a.collection, a.root, { signal })).toEqual([
    { kind: 'stored', path: 'X' },
  ]);
});

test('modes and modification times are synced, and so is a later mode change', async () => {
  const [a, b] = [device('a'), device('b')];
  const modes = {
    secret: 0o600,
    run: 0o750,
    fixed: 0o444,
    open: 0o4777,
    'keys/id': 0o644,
    keys: 0o700,
  };
  for (const [path, mode] of Object.entries(modes)) {
    if (path !== 'keys') a.write(path, '1\n');
    a.chmod(path, mode);
  }
  fs.utimesSync(join(a.root, 'run'), 1e9, 1e9);
  await settle(a, b);
  expect(Object.keys(modes).map(b.mode)).toEqual(['600', '750', '444', '775', '644', '700']);
  expect(fs.statSync(join(b.root, 'run')).mtimeMs).toBe(1e12);
  b.chmod('run', 0o640);
  a.write('run', '2\n');
  a.remove('secret');
  await a.sync();
  await exchange(a, b);
  b.chmod('secret', 0o400);
  expect(await settle(a, b)).toEqual({ run: '2\n', fixed: '1\n', open: '1\n', 'keys/id': '1\n' });
  expect(a.mode('run')).toBe('640');
});

test('a peer that stores no modes or history makes no file public and loses no version', async () => {
  const [a, b] = [device('a'), device('b')];
  const put = async (text: string): Promise<void> =>
    a.collection.put('/f', { path: 'f', blob: await putBlob(a.collection, utf8(text)) });
  await put('1');
  await a.sync();
  a.chmod('f', 0o600);
  await a.sync();
  await put('2');
  expect(await settle(a, b)).toEqual({ f: '2' });
  expect([a.mode('f'), b.mode('f')]).toEqual(['600', '600']);
  await a.collection.remove('/f');
  await a.sync();
  expect(await folderHistory(a.collection)).toMatchObject([{ path: 'f', versions: { length: 2 } }]);
});

test('a read-only peer receives updates', async () => {
  const [owner, reader] = [testPeer(), testPeer()];
  const terms = { writers: [await owner.publicKey()] };
  const [own, read] = [owner, reader].map((peer) => peer.collection('f', files, terms));
  const [from, to] = [testFolder(), testFolder()];
  for (const text of ['1', '2']) {
    fs.writeFileSync(join(from, 'f'), text);
    await syncFolder(own!, from);
    await meet([owner, reader], own!, read!);
    expect(await syncFolder(read!, to)).toEqual([{ kind: 'written', path: 'f' }]);
  }
});

test('a file replaces empty folders, but a folder with a file in it is kept and reported', async () => {
  const [a, b] = [device('a'), device('b')];
  for (const path of ['x/1', 'y/1']) a.write(path, '');
  await settle(a, b);
  fs.mkdirSync(join(b.root, 'x/empty/inner'), { recursive: true });
  b.write('y/.DS_Store', '');
  for (const path of ['x', 'y']) a.remove(path);
  for (const path of ['x', 'y']) a.write(path, 'file');
  expect(await a.sync()).toContainEqual({ kind: 'removed', path: 'x/1' });
  await exchange(a, b);
  expect(await b.sync()).toContainEqual({
    kind: 'skipped',
    path: 'y',
    detail: expect.stringContaining('.DS_Store'),
  });
  expect(b.read()).toEqual({ x: 'file', 'y/.DS_Store': '' });
});

test('editor files are ignored, unless they are already synced or explicitly included', async () => {
  const [a, b] = [device('a'), device('b')];
  for (const path of ['a.txt', 'old~', '.a.txt.swp', 'd/.~lock.b.odt#', '~$c.docx', '#a.txt#'])
    a.write(path, '1');
  fs.symlinkSync('ada@laptop.1', join(a.root, '.#a.txt'));
  await a.sync({ ignore: ['!old~'] });
  a.write('old~', '2');
  await a.sync();
  await exchange(a, b);
  await b.sync();
  expect(b.read()).toEqual({ 'a.txt': '1', 'old~': '2' });
});

test.each(['utf8', 'utf16le'] as const)(
  'ignoring a file does not remove it, with patterns in %s',
  async (encoding) => {
    const [a, b, late] = [device('a'), device('b'), device('late')];
    for (const path of ['build/x', 'build/y', 'kept']) a.write(path, '1');
    await settle(a, b);
    fs.writeFileSync(
      join(a.root, '.anwansiignore'),
      '\ufeff./build/\r\n# logs\r\n*.log\r\n',
      encoding,
    );
    a.remove('build/x');
    a.write('build/y', '2');
    late.write('own.log', '');
    expect(await a.sync()).toEqual([{ kind: 'stored', path: '.anwansiignore' }]);
    for (const other of [b, late]) await exchange(a, other).then(() => other.sync());
    expect(b.read()).toEqual({ 'build/x': '1', 'build/y': '1', kept: '1' });
    expect((await folderHistory(late.collection)).map(({ path }) => path)).not.toContain('own.log');
    a.remove('.anwansiignore');
    expect(await settle(a, b)).toEqual({ 'build/x': '1', 'build/y': '2', kept: '1' });
    fs.mkdirSync(join(a.root, '.anwansiignore'));
    await expect(a.sync()).rejects.toThrow('.anwansiignore');
  },
);

const [composed, decomposed] = ['caf\u00e9', 'cafe\u0301'];

test('two Unicode spellings of a name refer to the same file or folder', async () => {
  const [a, b] = [device('a'), device('b')];
  for (const path of [`${decomposed}/${decomposed}`, `${decomposed}/a`]) a.write(path, '1');
  for (const path of [`${composed}/${composed}`, `${composed}/b`]) b.write(path, '1');
  const pass = async (from: Device, to: Device): Promise<unknown> => {
    await from.sync();
    await exchange(from, to);
    return to.sync();
  };
  await pass(a, b);
  b.write(`${composed}/${composed}`, '2');
  await pass(b, a);
  for (const [one, name] of [
    [a, decomposed],
    [b, composed],
  ] as const)
    expect(one.read()).toEqual({
      [`${name}/${name}`]: '2',
      [`${name}/a`]: '1',
      [`${name}/b`]: '1',
    });
  a.remove(`${decomposed}/${decomposed}`);
  expect(await pass(a, b)).toEqual([{ kind: 'removed', path: `${composed}/${composed}` }]);
});

test('two files whose names differ only in Unicode form are reported until one is renamed', async () => {
  const [a, b] = [device('a'), device('b')];
  a.write(composed, 'a');
  b.write(decomposed, 'b');
  await Promise.all([a.sync(), b.sync()]);
  await exchange(a, b);
  expect(await a.sync()).toMatchObject([{ kind: 'skipped', path: decomposed }]);
  fs.renameSync(join(b.root, decomposed), join(b.root, 'other'));
  expect(await settle(a, b)).toEqual({ [composed]: 'a', other: 'b' });
});

test('any version can be restored, even a very old one, after a removal and on another peer', async () => {
  const [a, b] = [device('a'), device('b')];
  for (let count = 0; count < 70; count++) {
    a.write('d/f', `${count}`);
    a.chmod('d/f', 0o600);
    await a.sync();
  }
  a.remove('d');
  await settle(a, b);
  const history = async () => (await folderHistory(b.collection))[0]!.versions;
  const restore = async (at: number): Promise<unknown> => {
    const wanted = { path: 'd/f', versions: [(await history()).at(at)!] };
    for await (const _ of restoreFiles(b.collection, b.root, [wanted]));
    return b.read()['d/f'];
  };
  expect(await history()).toHaveLength(70);
  expect([await restore(-1), b.mode('d/f')]).toEqual(['0', '600']);
  b.write('d/f', 'never stored');
  expect([await restore(0), await restore(0)]).toEqual(['69', 'never stored']);
  expect(await settle(a, b)).toEqual({ 'd/f': 'never stored' });
});
