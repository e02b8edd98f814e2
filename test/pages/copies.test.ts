// Goal: the audit page accepts the same exports and programs as `verify`.
// Method: classify dropped files without a browser.
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { requestCopies, roleOf } from '../../pages/audit/copies.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { tableHistoryMagic } from '../../protocol/receipt/table/history-proof.ts';

const rows = utf8('{"key":"a","value":1}\n');
const other = new Uint8Array(8);

test.each([
  ['plain', 'rows', rows],
  ['gzip', 'rows', gzipSync(rows)],
  ['zstd', 'rows', zstdCompressSync(rows)],
  ['empty', 'rows', new Uint8Array()],
  ['CSV', 'input', gzipSync('key,value\na,1\n')],
  ['truncated', 'input', gzipSync(rows).subarray(0, 12)],
])('after a side file, a %s file has the role %s', async (name, role, bytes) => {
  const side = { file: new File([], 'q.table'), role: 'table' } as const;
  expect(await roleOf(new File([new Uint8Array(bytes)], name), other, [side])).toBe(role);
});

test('only the history of a table is compared with several programs', async () => {
  // A CBOR list of the format's name and version.
  const history = Uint8Array.of(
    0x82,
    0x60 + tableHistoryMagic.length,
    ...utf8(tableHistoryMagic),
    1,
  );
  const dropped = ['a', 'b'].map((name) => ({
    file: new File([], name),
    role: 'program' as const,
  }));
  expect((await requestCopies(history, dropped)).copies!.morePrograms).toHaveLength(1);
  expect((await requestCopies(other, dropped)).copies!.morePrograms).toEqual([]);
});
