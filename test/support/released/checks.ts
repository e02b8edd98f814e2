/** The tests that the fixtures of several releases share. Each includes its twin. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { nodeImport } from '../../../node/cli/node/snapshot.ts';
import { verify } from '../../../node/client/index.ts';
import { runWords } from '../cli/command-line.ts';
import { type RecordedFile, verifyRecorded } from './recorded-files.ts';
import { changed } from './released.ts';

export const flipped = (bytes: Uint8Array, at: number): Uint8Array =>
  bytes.with(at, bytes.at(at)! ^ 1);

/** @param reports - What the release reported, by the name of the file. */
export function describeFiles(
  directory: string,
  files: readonly RecordedFile[],
  reports: Readonly<Record<string, unknown>>,
): void {
  describe.each(files)('$file', (recorded) => {
    const { file, input } = recorded;
    const verifyWith = (changedName: string, change: (bytes: Buffer) => Uint8Array) =>
      verifyRecorded(verify, directory, recorded, (bytes, name) =>
        name === changedName ? change(bytes) : bytes,
      );

    test('verifies with the report of the release', async () => {
      const report = await verifyRecorded(verify, directory, recorded);
      expect(report).toMatchObject({ verdict: 'verified' });
      expect(changed(reports[file], report)).toEqual([]);
    });

    test('does not verify with a changed byte', async () => {
      const report = await verifyWith(file, (bytes) => flipped(bytes, bytes.length >> 1));
      expect(report).not.toMatchObject({ verdict: 'verified' });
    });

    test.each(input)('does not verify with a changed digit in %s', async (name) => {
      const report = await verifyWith(name, (bytes) => flipped(bytes, bytes.lastIndexOf('3')));
      expect(report).toMatchObject({ code: 'AUDIT_OTHER_INPUT' });
    });
  });
}

/** @param exported - What `node export` printed when it wrote `chain.snapshot`. */
export function describeSnapshot(directory: string, exported: unknown): void {
  describe('the snapshot', () => {
    const importInto = (folder: string, file: string) =>
      runWords(
        [nodeImport],
        ['node', 'import', file, '--genesis', 'net/genesis.cbor', '--data-dir', folder, '--json'],
        { directory },
      );

    test('is imported with its height, hash and state root', async () => {
      const { exitCode, document } = await importInto('imported', 'chain.snapshot');
      expect(changed(exported, document.data)).toEqual([]);
      expect(exitCode).toBe(0);
    });

    test('is rejected with a changed byte', async () => {
      const bytes = readFileSync(join(directory, 'chain.snapshot'));
      writeFileSync(join(directory, 'changed.snapshot'), flipped(bytes, -1));
      const { document } = await importInto('rejected', 'changed.snapshot');
      expect(document.errors).toMatchObject([{ code: 'SNAPSHOT_INVALID' }]);
    });
  });
}
