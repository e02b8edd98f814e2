/** Decides the exit code and the hint with which a command reports an error. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { codeEntry } from '../../base/codes.ts';
import { systemRefusal } from '../../base/system-error.ts';
import { JobError } from '../../program/job-error.ts';
import { CliError, type ExitCode, exitCodes } from './error.ts';

/** Converts errors of the operating system to errors with a code; returns others unchanged. */
export function ofSystem(error: unknown): unknown {
  const refusal = systemRefusal(error);
  if (refusal === null) return error;
  const { code, message } = refusal;
  const { remedy = '', exitCode } = codeEntry(code) ?? {};
  const hint = `${remedy}\nMore: anwansi explain ${code}`;
  return new CliError(
    { code, message, hint, exitCode: exitCode ?? exitCodes.usage },
    { cause: error },
  );
}

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CliError) return error.detail.exitCode;
  if (error instanceof ProtocolError)
    return codeEntry(error.code)?.exitCode ?? exitCodes.unexpected;
  return exitCodes.unexpected;
}

export function hintOf(error: unknown): string {
  if (error instanceof CliError) return error.detail.hint;
  if (error instanceof JobError && error.detail.hint !== undefined) return error.detail.hint;
  if (error instanceof ProtocolError) {
    const remedy = codeEntry(error.code)?.remedy;
    return remedy === undefined ? '' : `${remedy}\nMore: anwansi explain ${error.code}`;
  }
  return 'This is a bug. Run it again with -v for the stack, and report both.';
}

export function stackOf(error: unknown): string {
  let text = '';
  for (let at = error; at instanceof Error; at = at.cause)
    text += `${text === '' ? '' : '\ncaused by '}${at.stack ?? at.message}`;
  return text === '' ? String(error) : text;
}
