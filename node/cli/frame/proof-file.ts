/** The option `--proof`, and how its file is written. */
import { readFile, stat } from 'node:fs/promises';
import type { Output } from './output.ts';
import { writeTarget } from './write-files.ts';

export const proofOption = {
  kind: 'target',
  placeholder: 'FILE',
  describe: 'Output file for the proof. An existing file is kept as FILE.previous.',
} as const;

export const otherRowsOption = {
  kind: 'flag',
  describe: 'Save the file although it has other rows in plain text, as in table format 1.',
} as const;

/** Keeps the file that it replaces, because a proof of an earlier state cannot be requested again. */
export async function saveProof(path: string, proof: Uint8Array, output: Output): Promise<void> {
  const found = await stat(path).catch(() => null);
  if (found?.isFile() && found.size > 0) {
    await writeTarget(`${path}.previous`, await readFile(path));
    output.note(
      `Kept the existing file as ${path}.previous. Use a new name for each proof that you need later.`,
    );
  }
  await writeTarget(path, proof);
}
