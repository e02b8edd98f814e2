/** The ways in which a disk, a crash or a careless copy damages a file. */
import { createHash } from 'node:crypto';
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';

export const sectorBytes = 512;

/** Writes in place, so that a process that has the file open sees the change. */
export function changeFile(path: string, change: (bytes: Buffer) => Uint8Array): void {
  writeFileSync(path, change(readFileSync(path)), { flag: 'r+' });
}

const zeroed = (bytes: Buffer, start: number): Buffer =>
  bytes.fill(0, start, Math.min(bytes.length, start + sectorBytes));

export const fileDamages = {
  'a zeroed first sector': (path) => changeFile(path, (bytes) => zeroed(bytes, 0)),
  'a zeroed last sector': (path) =>
    changeFile(path, (bytes) => zeroed(bytes, Math.max(0, bytes.length - sectorBytes))),
  truncation: (path) => truncateSync(path, Math.floor(readFileSync(path).length / 3)),
  garbage: (path) =>
    changeFile(path, ({ length }) =>
      createHash('shake256', { outputLength: Math.max(length, sectorBytes) }).digest(),
    ),
  deletion: (path) => rmSync(path),
} satisfies Record<string, (path: string) => void>;

export type FileDamage = keyof typeof fileDamages;
