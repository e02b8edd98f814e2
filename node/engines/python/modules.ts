/** Turns added modules, package folders and wheels into the files that Python imports from. */
import { sameBytes } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { cutText, oneLine } from '../../base/text.ts';
import { listZip, type ZipEntry } from '../reader/workbook/zip.ts';
import type { SideFile } from '../wasi/origin.ts';
import { PythonError } from './error.ts';

/** More does not fit beside the engine, even if it is compressed. */
const unpackedBytesMax = 32 * 2 ** 20;
/** Every item pays for listing the files. */
const fileCountMax = 5_000;
const pathLengthMax = 240;

const nativeCode = /\.(so(\.\d+)*|pyd|dylib|dll)$/i;
/** Given bytecode is left out, because it could differ from the source that a reader sees. */
const bytecode = /(^|\/)__pycache__(\/|$)|\.pyc$/;

export type ModuleFile = SideFile & {
  /** For a file of a wheel: the wheel's index among the added files, and the file's name in it. */
  readonly source?: { readonly wheel: number; readonly entry: string };
};

export const isWheel = ({ name }: SideFile): boolean => name.endsWith('.whl');

/**
 * Returns the files sorted by name. The added files may come from an untrusted receipt.
 * @throws PythonError PYTHON_MODULE
 */
export async function unpackModules(added: readonly SideFile[]): Promise<ModuleFile[]> {
  const files = new Map<string, ModuleFile>();
  let totalBytes = 0;
  let count = 0;
  for (const [wheel, file] of added.entries()) {
    const entries = (await entriesOf(file)).filter(({ name }) => !bytecode.test(name));
    const native = entries.find(({ name }) => nativeCode.test(name));
    if (native !== undefined)
      throw refused(
        file.name.split('/')[0]!,
        `${shown(native.name)} is a native extension, and only pure Python is supported`,
      );
    for (const { name, bytes, read, entry } of entries) {
      if (!isSafe(name)) throw refused(file.name, `the path ${shown(name)} is not allowed`);
      if ((totalBytes += bytes) > unpackedBytesMax || ++count > fileCountMax)
        throw refused(
          file.name,
          `the added modules exceed ${unpackedBytesMax / 2 ** 20} MiB or ${fileCountMax} files`,
        );
      const content = await read().catch(unreadable(file));
      if (!sameBytes(files.get(name)?.bytes ?? content, content))
        throw refused(file.name, `two different files are called ${shown(name)}`);
      files.set(name, { name, bytes: content, ...(entry && { source: { wheel, entry } }) });
    }
  }
  for (const name of files.keys())
    for (const { index } of name.matchAll(/\//g))
      if (files.has(name.slice(0, index)))
        throw refused(name, `${shown(name.slice(0, index))} is both a file and a folder`);
  return [...files.keys()].sort().map((name) => files.get(name)!);
}

async function entriesOf(file: SideFile): Promise<readonly (ZipEntry & { entry?: string })[]> {
  const { name, bytes } = file;
  if (!isWheel(file)) return [{ name, bytes: bytes.length, read: async () => bytes }];
  const slice = async (start: number, end: number): Promise<Uint8Array> =>
    bytes.subarray(start, end);
  const entries = await listZip({ bytes: bytes.length, slice }, name).catch(unreadable(file));
  // A wheel's `.data` folder may have modules, but also scripts and headers, which nothing imports.
  return entries
    .filter((entry) => !/\/$|^[^/]+\.data\/(?!(pure|plat)lib\/)/.test(entry.name))
    .map((entry) => ({
      ...entry,
      entry: entry.name,
      name: entry.name.replace(/^[^/]+\.data\/\w+\//, ''),
    }));
}

function isSafe(path: string): boolean {
  // CPython would run the bytecode of `py.py` for a file that is called `.py`.
  if (/(^|\/)\.py$/.test(path)) return false;
  return path.length <= pathLengthMax && !/(^|\/)\.{0,2}(\/|$)|[\\\p{Cc}\p{Cs}]/u.test(path);
}

function unreadable({ name }: SideFile): (error: unknown) => never {
  return (error) => {
    throw error instanceof ProtocolError ? refused(name, 'it is damaged or not a wheel') : error;
  };
}

function shown(path: string): string {
  return oneLine(cutText(path, pathLengthMax));
}

function refused(name: string, reason: string): PythonError {
  const message = `${shown(name)} cannot be added: ${reason}`;
  return new PythonError({ code: 'PYTHON_MODULE', message });
}
