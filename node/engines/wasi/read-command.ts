/** Reads the module of a WASI command from disk. */
import { readFile, stat } from 'node:fs/promises';
import { systemReason } from '../../base/system-error.ts';
import { ClientError } from '../../program/error.ts';
import { moduleBytesMax } from '../../program/linker/module.ts';
import { tooLarge } from './error.ts';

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
