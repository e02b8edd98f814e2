/** Writes the files of a result below a folder, and nowhere else: their paths are a stranger's. */
import { constants, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate as pause } from 'node:timers/promises';
import { sameBytes, utf8 } from '../../../protocol/brand.ts';
import { makeFolder } from '../../folders.ts';
import { listedFiles, programOutput, type ResultFile } from '../../program/output.ts';
import { isMissing, systemReason } from '../../system-error.ts';
import { withoutControls } from '../../text.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { unwritable } from '../frame/options.ts';
import type { Present } from '../print/run.ts';

/** Refuses a folder that cannot be written to or made, before the work starts. @throws CliError */
export async function checkFolder(folder: string): Promise<void> {
  const refuse = (cause: Error): never => {
    throw unwritable(folder, systemReason(cause), cause);
  };
  for (let at = folder; ; at = dirname(at)) {
    const found = await stat(at).catch((cause: Error) =>
      isMissing(cause) && at !== dirname(at) ? null : refuse(cause),
    );
    if (found === null) continue;
    if (!found.isDirectory())
      throw unwritable(folder, `${at} is a file, and the result is a folder`);
    return access(at, constants.W_OK | constants.X_OK).catch(refuse);
  }
}

function unsafe(folder: string, reason: string, cause?: unknown): CliError {
  const message = `the result cannot be written to ${folder}: ${withoutControls(reason)}`;
  const hint = 'The receipt holds it: `anwansi verify` with --out writes it to another folder.';
  return new CliError(
    { code: 'OUTPUT_UNWRITABLE', message, hint, exitCode: exitCodes.usage },
    { cause },
  );
}

/** What Windows takes for a separator, a drive, a device, or another spelling of a name. */
const windowsTraps = /[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;

function isPlainPath(path: string): boolean {
  const isPlain = (name: string): boolean =>
    !/^\.{0,2}$|\p{Cc}/u.test(name) && !(process.platform === 'win32' && windowsTraps.test(name));
  return path.split('/').every(isPlain);
}

/** Files after which Ctrl+C is looked at. Small files are written several times faster in one go. */
const filesAtOnce = 256;

/**
 * No link below the folder is followed, and a file is replaced, not written through.
 * @param replaces - Whether a file with other content may be replaced.
 * @returns The number of files.
 * @throws CliError OUTPUT_UNWRITABLE
 */
export async function writeFolder(
  folder: string,
  listing: Uint8Array,
  replaces: boolean,
): Promise<number> {
  const files = listedFiles(listing);
  if (files === null) throw unsafe(folder, 'it is not a listing of files with names in UTF-8');
  const odd = files.find(({ path }) => !isPlainPath(path));
  if (odd !== undefined) throw unsafe(folder, `it has the path ${JSON.stringify(odd.path)}`);
  const made = new Set<string>();
  const written = new Set<string>();
  const found = (path: string) => lstatSync(path, { bigint: true, throwIfNoEntry: false });
  const identity = (path: string): string => `${found(path)?.dev}:${found(path)?.ino}`;
  const write = ({ path, bytes }: ResultFile): void => {
    let at = folder;
    for (const name of path.split('/').slice(0, -1)) {
      at = join(at, name);
      if (made.has(at)) continue;
      const there = found(at);
      if (there === undefined) mkdirSync(at);
      else if (!there.isDirectory()) throw unsafe(folder, `${at} is a file or a link`);
      made.add(at);
    }
    const file = join(folder, path);
    const there = found(file);
    if (there !== undefined) {
      if (!there.isFile()) throw unsafe(folder, `${file} is a folder or a link`);
      if (there.size === BigInt(bytes.length) && sameBytes(readFileSync(file), bytes))
        return void written.add(identity(file));
      // Some file systems take two spellings for one name.
      if (written.has(identity(file))) throw unsafe(folder, `two of its files are ${file} here`);
      if (!replaces) throw unsafe(folder, `${file} is there with other content, and is kept`);
      rmSync(file);
    }
    writeFileSync(file, bytes, { flag: 'wx' });
    written.add(identity(file));
  };
  try {
    await makeFolder(folder);
    for (const [at, file] of files.entries()) {
      if (at % filesAtOnce === 0) await pause();
      write(file);
    }
  } catch (error) {
    throw error instanceof CliError ? error : unsafe(folder, (error as Error).message, error);
  }
  return files.length;
}

/** Each subtask costs a copy of the result so far, when they are folded from the left. */
const growingSubtasks = 64;

type OutValues = { readonly out: string | undefined; readonly subtasks: number | undefined };

/**
 * The options of a job whose result may be files: then `present` writes them below `--out`.
 * @throws CliError OUTPUT_UNWRITABLE
 */
export async function outputOptions(
  program: Uint8Array,
  { out, subtasks }: OutValues,
): Promise<{ readonly values: OutValues; readonly present?: Present }> {
  const kind = programOutput(program);
  const values = { out, subtasks: subtasks ?? (kind === null ? undefined : growingSubtasks) };
  if (kind !== 'files' || out === undefined) return { values };
  await checkFolder(out);
  const present: Present = async (result) => {
    const files = await writeFolder(out, result, true);
    const shown = utf8(`result ${files} ${files === 1 ? 'file' : 'files'} in ${out}\n`);
    return { shown, fields: { result: { bytes: result.length, file: out, files } } };
  };
  return { values: { ...values, out: undefined }, present };
}
