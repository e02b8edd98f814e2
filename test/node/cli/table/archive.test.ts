// Goal: a connection string of psql never becomes a SQLite file, and a path that resembles one still opens.
// Method: examples, in a temporary folder.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Context } from '../../../../node/cli/frame/command.ts';
import { databaseOpener } from '../../../../node/cli/table/archive.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-archive-'));
afterAll(() => rmSync(folder, { recursive: true }));
mkdirSync(join(folder, 'service=payments'));
writeFileSync(join(folder, 'host=old'), '');
const resolvePath = (path: string): string => resolve(folder, path);
const open = (target: string) =>
  databaseOpener(target, 'write', { environment: {}, resolvePath } as Context)();

test.each(['service=payments/books', 'host=old', 'host=a.sqlite', './my host=a'])(
  'opens the file %s',
  async (target) => {
    await (await open(target)).close();
    expect(existsSync(resolvePath(target))).toBe(true);
  },
);

test.each([
  'host=db.example dbname=books',
  'user=me host=/var/run/postgresql',
  'service=books',
  'password=a host=a.db',
])('refuses the string %s', async (target) => {
  await expect(open(target)).rejects.toMatchObject({ code: 'USAGE' });
  expect(existsSync(resolvePath(target))).toBe(false);
});
