/** Links commands with this installation's shim, and admits the resulting programs. */
import { readFile, stat } from 'node:fs/promises';
import { largeProgramBytesMax } from '../../protocol/params.ts';
import { ProgramError, type ProgramErrorDetail } from '../../protocol/wasm/error.ts';
import { admittedParts } from '../program/admitted.ts';
import { ClientError } from '../program/error.ts';
import { readShim } from '../program/linked-modules.ts';
import type { Program } from '../program/program.ts';
import { systemReason } from '../system-error.ts';
import { type CommandError, notWasi, tooLarge } from './error.ts';
import { linkCommand } from './link.ts';
import { moduleBytesMax } from './module.ts';
import type { CommandSetting, SideFile } from './origin.ts';

/** @param name - The command's name in messages. @throws ClientError PROGRAM_NOT_FOUND, CommandError */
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
  return code === 'PROGRAM_LIMIT' || code === 'PROGRAM_TOO_LARGE'
    ? tooLarge(reason)
    : notWasi(reason);
}

/** @throws CommandError */
export async function commandProgram(
  module: Uint8Array,
  setting: CommandSetting,
  files: readonly SideFile[],
): Promise<Program> {
  const shim = await readShim();
  let bytes: Uint8Array;
  try {
    bytes = linkCommand({ module, shim, setting, files });
  } catch (error) {
    throw error instanceof ProgramError ? refused(error.detail) : error;
  }
  if (bytes.length > largeProgramBytesMax)
    throw tooLarge(
      `linked${files.length > 0 ? ' with its files' : ''}, it has ${bytes.length} bytes; ` +
        `a program may have ${largeProgramBytesMax}`,
    );
  return { name: setting.name, bundled: false, ...admittedParts(bytes, refused) };
}
