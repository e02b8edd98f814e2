/** Links commands with this installation's shim, and admits the resulting programs. */
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { ProgramError, type ProgramErrorDetail } from '../../../protocol/wasm/error.ts';
import { admittedParts } from '../../program/admitted.ts';
import { readShims } from '../../program/linked-modules.ts';
import type { Program } from '../../program/program.ts';
import { type CommandError, notWasi, tooLarge } from './error.ts';
import { linkCommand } from './link.ts';
import type { CommandSetting, SideFile } from './origin.ts';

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
  const shims = await readShims();
  let bytes: Uint8Array;
  try {
    bytes = linkCommand({ module, shims, setting, files });
  } catch (error) {
    throw error instanceof ProgramError ? refused(error.detail) : error;
  }
  if (bytes.length > largeProgramBytesMax)
    throw tooLarge(
      `linked${files.length > 0 ? ' with its files' : ''}, it has ${bytes.length} bytes; the ` +
        `limit for a program is ${largeProgramBytesMax}`,
    );
  return { name: setting.name, bundled: false, ...admittedParts(bytes, refused) };
}
