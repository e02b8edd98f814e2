/** The error for a module that cannot be run as a command. */
import { ProtocolError } from '../../../protocol/errors.ts';

export type CommandErrorDetail = Readonly<{
  code: 'COMMAND_NOT_WASI' | 'COMMAND_TOO_LARGE';
  reason: string;
}>;

/** The error for a module that cannot be run as a WASI command. */
export class CommandError extends ProtocolError<CommandErrorDetail> {
  constructor(detail: CommandErrorDetail) {
    super(detail, `the module cannot be run as a command: ${detail.reason}`);
  }
}

export function notWasi(reason: string): CommandError {
  return new CommandError({ code: 'COMMAND_NOT_WASI', reason });
}

export function tooLarge(reason: string): CommandError {
  return new CommandError({ code: 'COMMAND_TOO_LARGE', reason });
}
