/** Searches a folder for a text, also inside its databases and compressed files. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { unzipSync, zstdDecompressSync } from 'node:zlib';
import { ClassicLevel } from 'classic-level';

function contains(bytes: Buffer, marker: string): boolean {
  return [(plain: Buffer) => plain, unzipSync, zstdDecompressSync].some((unpack) => {
    try {
      return unpack(bytes).includes(marker);
    } catch {
      return false;
    }
  });
}

/** Opens a copy, because a running node has locked the original. LevelDB decompresses its own blocks. */
async function isInDatabase(folder: string, marker: string): Promise<boolean> {
  const copy = mkdtempSync(join(tmpdir(), 'anwansi-search-'));
  try {
    cpSync(folder, copy, { recursive: true });
    const database = new ClassicLevel<Buffer, Buffer>(copy, {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
    });
    const entries = await database.iterator().all();
    await database.close();
    return entries.flat().some((bytes) => bytes.includes(marker));
  } finally {
    rmSync(copy, { recursive: true });
  }
}

/** The files and databases that contain the marker. It starts again if a running node removes a file. */
export async function findMarker(folder: string, marker: string, attempts = 5): Promise<string[]> {
  const found: string[] = [];
  try {
    for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isFile() && contains(readFileSync(path), marker)) found.push(path);
      if (entry.name === 'CURRENT' && (await isInDatabase(entry.parentPath, marker)))
        found.push(entry.parentPath);
    }
  } catch (error) {
    if (attempts === 1) throw error;
    return findMarker(folder, marker, attempts - 1);
  }
  return found;
}
