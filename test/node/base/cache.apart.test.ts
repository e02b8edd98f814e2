// Goal: the cache returns only what this user stored under that key, and never fails its caller.
// Method: damage, swap and expose entries in a temporary cache folder, and count the rebuilds.
import {
  chmodSync,
  copyFileSync,
  readdirSync,
  readFileSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { cached } from '../../../node/base/cache/cache.ts';
import { writeEntry } from '../../../node/base/cache/entries.ts';
import { usesCache } from '../../../node/cli/commands.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';

let folder: string;
beforeEach((context) => {
  if (process.platform !== 'linux') context.skip('XDG_CACHE_HOME applies to Linux only');
  const { directory, remove } = newPlace();
  vi.stubEnv('XDG_CACHE_HOME', directory);
  folder = join(directory, 'anwansi/built');
  return () => {
    vi.unstubAllEnvs();
    remove();
  };
});

const pathOf = (kind: string) =>
  join(folder, readdirSync(folder).find((name) => name.startsWith(kind))!);

async function isMade(kind: string, ...key: string[]): Promise<boolean> {
  const content = new TextEncoder().encode(JSON.stringify([kind, key]));
  const make = vi.fn(async () => content);
  expect(await cached(kind, hex(sha256(content)), make)).toEqual(content);
  return make.mock.calls.length > 0;
}

test('makes a result once for each key', async () => {
  await Promise.all([isMade('a', 'x', 'y'), isMade('a', 'x', 'y')]);
  expect([await isMade('a', 'x', 'y'), await isMade('a', 'xy')]).toEqual([false, true]);
});

test.each<[string, (path: string) => void]>([
  ['changed', (path) => writeFileSync(path, readFileSync(path).fill(0, 0, 1))],
  ['replaced, with a valid checksum', (path) => writeEntry(path, utf8('other'))],
  ['empty', (path) => truncateSync(path)],
  ['that of another key', (path) => copyFileSync(pathOf('b'), path)],
  ['writable by others', (path) => chmodSync(path, 0o666)],
])('rebuilds an entry that is %s', async (_, damage) => {
  await isMade('a');
  await isMade('b');
  damage(pathOf('a'));
  expect([await isMade('a'), await isMade('a')]).toEqual([true, false]);
});

test('does without a folder that others can write, or that cannot be created', async () => {
  await isMade('a');
  chmodSync(folder, 0o777);
  expect(await isMade('a')).toBe(true);
  vi.stubEnv('XDG_CACHE_HOME', pathOf('a'));
  expect(await isMade('a')).toBe(true);
});

test('removes the least recently used entries when it is full', async () => {
  await isMade('old');
  await isMade('a');
  truncateSync(pathOf('old'), 2 ** 30);
  utimesSync(pathOf('old'), 1, 1);
  await isMade('b');
  expect(readdirSync(folder).map((name) => name.split('-')[0])).toEqual(['a', 'b']);
});

test.each([
  ['verify a.receipt', false],
  ['--json verify a.receipt', false],
  ['table audit bank', false],
  ['table apply bank', true],
  ['-q python a.py', true],
])('whether `%s` trusts entries without a known hash: %s', (line, expected) => {
  expect(usesCache(line.split(' '))).toBe(expected);
});
