/** Resolves the files on a command line: sources, which are read, and targets, which are written. */
import { randomUUID } from 'node:crypto';
import { constants, createReadStream, createWriteStream, openSync } from 'node:fs';
import { readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { Socket } from 'node:net';
import { basename, dirname, join, resolve } from 'node:path';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { isatty, ReadStream } from 'node:tty';
import { systemReason } from '../../base/system-error.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../base/temporary.ts';
import type { Context } from './context.ts';
import { CliError, exitCodes, usageError } from './error.ts';
import { unwritable } from './write-files.ts';

/** The name of standard input on the command line. */
export const standardInput = '-';

/** A file on the command line: its option or argument, and its path. */
export type NamedFile = { readonly what: string; readonly path: string };

/** Maximum number of bytes from a pipe: the default blob quota of a node. */
const pipedBytesMax = 16 * 1024 ** 3;

/**
 * Returns a file for each source that can be read repeatedly: the original or a temporary copy.
 * Missing and unreadable files are returned unchanged, and are reported when they are read.
 * @throws CliError USAGE if two sources are standard input, INPUT_ENDLESS; the signal's reason
 */
export async function readableFiles(
  sources: readonly NamedFile[],
  context: Context,
): Promise<readonly string[]> {
  const [first, second] = sources.filter(({ path }) => path === standardInput);
  if (first !== undefined && second !== undefined)
    throw usageError(
      `${first.what} and ${second.what} both name standard input, which can be read once`,
      'Put one of them into a file.',
    );
  const files: string[] = [];
  for (const source of sources) files.push(await readableFile(source, context));
  return files;
}

async function readableFile({ what, path }: NamedFile, context: Context): Promise<string> {
  const { output, signal, stdin, onExit } = context;
  const isStandard = path === standardInput;
  const source = isStandard ? stdin() : await openPipe(path);
  if (source === null) return path;
  const folder = temporaryFolder('piped');
  onExit(() => removeTemporaryFolder(folder));
  output.detail(`${what}: reading ${isStandard ? 'standard input' : path} to its end`);
  if ('isTTY' in source && source.isTTY === true)
    output.note(`${what}: type the input, then press Ctrl+D on an empty line`);
  const file = join(folder, isStandard ? 'standard-input' : basename(path));
  // Suggested commands show a placeholder, because the piped data is gone by the time they are run.
  output.rename(`${what} ${file}`, `${what} FILE`);
  output.rename(file, path);
  // Only this user can read the copy, because it may contain a key.
  await pipeline(source, bounded(what), createWriteStream(file, { mode: 0o600 }), { signal });
  return file;
}

/** Opens a pipe, terminal or other device. Returns null for a file, folder or missing path. */
async function openPipe(path: string): Promise<AsyncIterable<Uint8Array> | null> {
  const found = await stat(path).catch(() => null);
  if (found === null || !(found.isFIFO() || found.isCharacterDevice())) return null;
  // A blocking open of a pipe would hold a thread until a writer appears, and cannot be interrupted.
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  if (found.isFIFO()) return new Socket({ fd, readable: true, writable: false });
  return isatty(fd) ? new ReadStream(fd) : createReadStream('', { fd });
}

function bounded(what: string) {
  return async function* (
    pieces: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    let bytes = 0;
    for await (const piece of pieces) {
      bytes += piece.length;
      if (bytes > pipedBytesMax)
        throw new CliError({
          code: 'INPUT_ENDLESS',
          message: `${what} gave more than ${pipedBytesMax} bytes and has not ended`,
          hint: 'Check what writes to it. If it really is that long, save it to a file first.',
          exitCode: exitCodes.usage,
        });
      yield piece;
    }
  };
}

/**
 * Streams into a temporary file, which replaces the target only once `write` has succeeded.
 * @throws CliError OUTPUT_UNWRITABLE; what `write` throws
 */
export async function streamToTarget(
  target: string,
  { onExit }: Context,
  write: (file: Writable) => Promise<void>,
): Promise<void> {
  const draft = `${target}.${randomUUID().slice(0, 8)}.part`;
  onExit(() => rm(draft, { force: true }));
  try {
    await write(createWriteStream(draft, { flags: 'wx' }));
    await rename(draft, target);
  } catch (error) {
    // A system error such as ENOSPC is about the file, not about the source.
    if (error instanceof Error && 'syscall' in error)
      throw unwritable(target, systemReason(error), error);
    throw error;
  }
}

/**
 * Rejects a target that is the same file as another target or a source, even through links.
 * @throws CliError OUTPUT_SHARED
 */
export async function checkApart(
  targets: readonly NamedFile[],
  sources: readonly NamedFile[],
): Promise<void> {
  const seen = new Map<string, string>();
  for (const { what, path } of sources) seen.set(await identityOf(path), what);
  for (const { what, path } of targets) {
    const identity = await identityOf(path);
    const other = seen.get(identity);
    if (other !== undefined && identity !== '')
      throw new CliError({
        code: 'OUTPUT_SHARED',
        message: `${other} and ${what} are the same file, ${path}: ${what} would overwrite it`,
        hint: 'Use different paths.',
        exitCode: exitCodes.usage,
      });
    seen.set(identity, what);
  }
}

/** Maximum number of links that are followed to a file that does not exist yet. */
const linkCountMax = 40;

/** Returns an identifier that all paths to the same file share; an empty string for a device. */
async function identityOf(path: string): Promise<string> {
  const found = await stat(path, { bigint: true }).catch(() => null);
  if (found?.isCharacterDevice() === true) return '';
  if (found !== null) return `${found.dev}:${found.ino}`;
  let at = path;
  for (let links = 0; links < linkCountMax; links++) {
    const next = await readlink(at).catch(() => null);
    if (next === null) break;
    at = resolve(dirname(at), next);
  }
  return join(await realpath(dirname(at)).catch(() => dirname(at)), basename(at));
}
