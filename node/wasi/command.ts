/** Links commands with the shim of this installation, into programs that are admitted. */
import { readFile, stat } from 'node:fs/promises';
import { sameBytes } from '../../protocol/brand.ts';
import { programBytesMax } from '../../protocol/params.ts';
import { ProgramError, type ProgramErrorDetail } from '../../protocol/wasm/error.ts';
import { judgeProgram } from '../executor/program.ts';
import { ClientError } from '../program/error.ts';
import type { Program } from '../program/program.ts';
import { systemReason } from '../system-error.ts';
import { CommandError, notWasi, tooLarge } from './error.ts';
import { linkCommand, linkedFiles } from './link.ts';
import { moduleBytesMax } from './module.ts';
import { type CommandOrigin, type CommandSetting, linkerVersion, type SideFile } from './origin.ts';

const shimFile = new URL('../../programs/wasi/shim-1.wasm', import.meta.url);

/** @param name - What messages call it. @throws ClientError PROGRAM_NOT_FOUND, CommandError */
export async function readCommand(path: string, name: string): Promise<Uint8Array> {
  const missing = (reason: string, cause?: unknown): ClientError =>
    new ClientError({ code: 'PROGRAM_NOT_FOUND', program: name, reason, meant: null }, { cause });
  const unread = (cause: unknown): never => {
    throw missing(`it cannot be read: ${systemReason(cause)}`, cause);
  };
  const found = await stat(path).catch(unread);
  if (!found.isFile()) throw missing('expected a .wasm file');
  if (found.size > moduleBytesMax) throw tooLarge(`it has ${found.size} bytes`);
  return new Uint8Array(await readFile(path).catch(unread));
}

function refused({ code, reason }: ProgramErrorDetail): CommandError {
  return code === 'PROGRAM_LIMIT' ? tooLarge(reason) : notWasi(reason);
}

/** @throws CommandError */
export async function commandProgram(
  module: Uint8Array,
  setting: CommandSetting,
  files: readonly SideFile[],
): Promise<Program> {
  const shim = new Uint8Array(await readFile(shimFile));
  let bytes: Uint8Array;
  try {
    bytes = linkCommand({ module, shim, setting, files });
  } catch (error) {
    throw error instanceof ProgramError ? refused(error.detail) : error;
  }
  if (bytes.length > programBytesMax)
    throw tooLarge(
      `linked${files.length > 0 ? ' with its files' : ''}, it has ${bytes.length} bytes; ` +
        `a program may have ${programBytesMax}`,
    );
  const judgement = judgeProgram(bytes);
  if (judgement.kind === 'rejected') throw refused(judgement);
  const { exports, manifest } = judgement;
  return { name: setting.name, bundled: false, bytes, exports, manifest };
}

/**
 * The program that a module gives with the setting and files that another program claims; the module
 * itself if it gives none. @throws CommandError if the claim is of a later linker
 */
export async function linkedAgain(
  module: Uint8Array,
  ran: Uint8Array,
  origin: CommandOrigin,
): Promise<Uint8Array> {
  if (origin.linker !== linkerVersion)
    throw notWasi(`the job has version ${origin.linker} of the linker: update Anwansi to compare`);
  // The same bytes would say nothing of the claim.
  if (sameBytes(module, ran)) throw notWasi('it is already linked: give the original module');
  try {
    return (await commandProgram(module, origin, linkedFiles(ran, origin))).bytes;
  } catch (error) {
    if (error instanceof CommandError || error instanceof ProgramError) return module;
    throw error;
  }
}
