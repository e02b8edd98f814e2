// Goal: sources are decoded as editors save them, and wheels give safe, pure-Python files or are refused.
// Method: build files and wheels in memory, and damage them at random.
import fc from 'fast-check';
import { zipSync } from 'fflate';
import { expect, test } from 'vitest';
import { unpackModules } from '../../../../node/engines/python/modules.ts';
import { sourceText } from '../../../../node/engines/python/source.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

const code = utf8('value = 1\n'.repeat(20));
const wheel = (...names: string[]) => ({
  name: 'a.whl',
  bytes: zipSync(Object.fromEntries(names.map((name) => [name, code]))),
});

test('decodes byte-order marks, line endings and coding comments', () => {
  const marked = '\ufeff"é€"\r\n1\r2';
  for (const bytes of [
    utf8(marked),
    Buffer.from(marked, 'utf16le'),
    Buffer.from(marked, 'utf16le').swap16(),
  ])
    expect(sourceText(bytes)).toBe('"é€"\n1\n2');
  const after = (head: string) => sourceText(Buffer.from(`${head}\xe9\x80`, 'latin1'))?.slice(-2);
  expect(after('# -*- coding: Latin_1 -*-\n')).toBe('é\x80');
  expect(after('#!/bin/python\r\n# vim: fileencoding=cp1252\r\n')).toBe('é€');
  expect(after('# coding: cp1251\n# coding: cp1252\n')).toBe('йЂ');
  for (const head of [
    '',
    '1\n# coding: latin1\n',
    '\n\n# coding: latin1\n',
    '# coding: latin1\n\0',
  ])
    expect(after(head), head).toBeUndefined();
  for (const coding of ['utf-7', 'utf-16', 'unicode_escape'])
    expect(sourceText(utf8(`# coding: ${coding}`.padEnd(40))), coding).toBeNull();
});

test('extracts modules and metadata, without bytecode and scripts', async () => {
  const packed = wheel(
    'a/B.py',
    'a/b.py',
    'a/b.pyc',
    'a-1.dist-info/METADATA',
    'a-1.data/purelib/c.py',
    'a-1.data/scripts/a',
  );
  const files = await unpackModules([{ name: 'c.py', bytes: code }, packed]);
  expect(files).toMatchObject(
    ['a-1.dist-info/METADATA', 'a/B.py', 'a/b.py', 'c.py'].map((name) => ({ name, bytes: code })),
  );
});

const oversized = Buffer.from(wheel('a.py').bytes);
oversized.writeUInt32LE(2 ** 31, oversized.indexOf('PK\x01\x02') + 24);

test.each([
  ['a/_fast.abi3.so is a native extension', [wheel('a/b.py', 'a/_fast.abi3.so')]],
  ['../a.py is not allowed', [wheel('..\\a.py')]],
  ['/a.py is not allowed', [wheel('/a.py')]],
  ['\\u{1b}.py is not allowed', [wheel('\x1b.py')]],
  ['path .py is not allowed', [{ name: '.py', bytes: code }, wheel('py.py')]],
  ['two different files', [wheel('a.py'), { name: 'a.py', bytes: utf8('') }]],
  ['both a file and a folder', [wheel('a.py', 'a.py/b.py')]],
  ['exceed 32 MiB', [{ name: 'a.whl', bytes: oversized }]],
  ['not a wheel', [{ name: 'a.whl', bytes: code }]],
])('refuses added files: %s', async (reason, added) => {
  await expect(unpackModules(added)).rejects.toThrow(reason);
});

test('a damaged wheel never gives other content or an untyped error', async () => {
  const { name, bytes } = wheel('a/b.py', 'c.py');
  const property = fc.asyncProperty(fc.nat(bytes.length - 1), fc.nat(255), (at, byte) =>
    unpackModules([{ name, bytes: bytes.with(at, byte) }]).then(
      (files) => files.every((file) => Buffer.compare(file.bytes, code) === 0),
      (error) => error.code === 'PYTHON_MODULE',
    ),
  );
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test('finds a coding comment at the end of a long line', () => {
  const line = `#${' '.repeat(5_000)}coding: `;
  expect(sourceText(utf8(`${line}utf-7\n`))).toBeNull();
  expect(sourceText(utf8(`${line}utf-8\n`))).toBe(`${line}utf-8\n`);
});
