/** The keys that `node expel` has refused on this node. Each is an empty file, so that no write can lose another. */
import { join } from 'node:path';
import { makeFolder, writeWhole } from '../../base/files.ts';
import { namesInFolder } from '../../base/folders.ts';
import type { OperatorPaths } from '../../base/paths.ts';

export async function readExpelledKeys({ expelled }: OperatorPaths): Promise<readonly string[]> {
  const names = await namesInFolder(expelled);
  return names.filter((name) => /^[0-9a-f]{64}$/.test(name));
}

export async function addExpelledKey({ expelled }: OperatorPaths, key: string): Promise<void> {
  await makeFolder(expelled);
  await writeWhole(join(expelled, key), '');
}
