/** Writes output files, and detects problems before the work starts. */

import { constants } from 'node:fs';
import { access, lstat, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { secretRefusal } from '../../base/secret-file.ts';
import { systemCode, systemReason } from '../../base/system-error.ts';
import { CliError, exitCodes } from './error.ts';

/** Checks that an output file is writable and replaces no secret, before the work starts. @throws CliError */
export async function checkTarget(file: string): Promise<void> {
  await checkWritable(file);
  await checkNotSecret(file);
}

/** @throws CliError OUTPUT_EXISTS */
async function checkNotSecret(file: string): Promise<void> {
  const message = await secretRefusal(file);
  if (message === null) return;
  const hint = 'Choose another name, or remove the file if you no longer need it.';
  throw new CliError({ code: 'OUTPUT_EXISTS', message, hint, exitCode: exitCodes.usage });
}

/** @throws CliError OUTPUT_UNWRITABLE */
export async function checkWritable(file: string): Promise<void> {
  const found = await stat(file).catch((cause: Error) => {
    if (systemCode(cause) === 'ENOENT') return null;
    throw unwritable(file, systemReason(cause), cause);
  });
  if (found?.isDirectory() === true) throw unwritable(file, 'it is a directory');
  const folder = dirname(file);
  await access(found === null ? folder : file, constants.W_OK).catch((cause: Error) => {
    const where = found === null ? `${folder}: ` : '';
    throw unwritable(file, `${where}${systemReason(cause)}`, cause);
  });
}

/** Checks that the default folder for receipts is writable. @throws CliError */
export async function checkReceiptFolder(folder: string): Promise<void> {
  await access(folder, constants.W_OK | constants.X_OK).catch((cause: Error) => {
    const message = `the receipt of the job cannot be written to ${folder}: ${systemReason(cause)}`;
    const hint = 'Choose another path with --receipt FILE.';
    throw new CliError(
      { code: 'OUTPUT_UNWRITABLE', message, hint, exitCode: exitCodes.usage },
      { cause },
    );
  });
}

/** Writes a complete file, replacing an existing one unless it is a secret. @throws CliError */
export async function writeTarget(file: string, bytes: Uint8Array): Promise<void> {
  try {
    await writeNew(file, bytes);
  } catch (error) {
    if (!(error instanceof CliError) || error.code !== 'OUTPUT_EXISTS') throw error;
    await checkNotSecret(file);
    await writeFile(file, bytes).catch((cause: Error) => {
      throw unwritable(file, systemReason(cause), cause);
    });
  }
}

/** Refuses a path that already exists. @throws CliError OUTPUT_EXISTS */
export async function checkAbsent(file: string): Promise<void> {
  // A dangling link counts as existing too.
  if ((await lstat(file).catch(() => null)) !== null) throw existing(file);
}

/** Writes a complete new file; fails if it exists. @throws CliError */
export async function writeNew(file: string, bytes: Uint8Array): Promise<void> {
  await writeFile(file, bytes, { flag: 'wx' }).catch(async (cause: NodeJS.ErrnoException) => {
    if (cause.code === 'EEXIST') throw existing(file);
    // If the disk was full, a partial file may exist.
    if (cause.syscall === 'write') await rm(file, { force: true }).catch(() => undefined);
    throw unwritable(file, systemReason(cause), cause);
  });
}

function existing(file: string): CliError {
  return new CliError({
    code: 'OUTPUT_EXISTS',
    message: `${file} already exists, and was not changed`,
    hint: 'Choose another name or remove the file. Commands that have --force can replace it.',
    exitCode: exitCodes.usage,
  });
}

/** The error for a file that cannot be written, with the reason. */
export function unwritable(file: string, reason: string, cause?: Error): CliError {
  return new CliError(
    {
      code: 'OUTPUT_UNWRITABLE',
      message: `${file} cannot be written: ${reason}`,
      hint: 'Name a file in a directory that exists and that you may write to.',
      exitCode: exitCodes.usage,
    },
    { cause },
  );
}
