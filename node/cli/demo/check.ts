/** How the demo checks its results: with the verifier, and against known answers. */

import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import type { VerifyReport } from '../../verifier/verify.ts';
import type { Context } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';

/** Checks a file as `verify --trust dev` does, without a node. */
export async function verifyOffline(bytes: Uint8Array, context: Context): Promise<VerifyReport> {
  const { verifyFile } = await import('../../verifier/verify.ts');
  const { commandHost } = await import('../verify/host.ts');
  const host = commandHost({ api: undefined, tokenFile: undefined }, context);
  return verifyFile(bytes, { name: 'the file', trust: devTrust, copies: {}, host });
}

export function expectEqual(what: string, found: string, known: string): void {
  if (found === known) return;
  throw new CliError({
    code: 'DEMO_MISMATCH',
    message: `${what} is ${found}, expected ${known}`,
    hint: 'This is a bug: report it with the lines above.',
    exitCode: exitCodes.refuted,
  });
}
