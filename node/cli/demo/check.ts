/** How the demo checks its results: with the verifier, and against known answers. */

import { assert } from '../../../protocol/assert.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import type { VerifiedRow } from '../../client/tables/read/read.ts';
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

export type CheckedRow = {
  readonly row: { readonly key: string; readonly value: unknown; readonly verdict: string };
  /** The verdict on the row's proof with one byte changed. */
  readonly tampered: { readonly verdict: string; readonly code: string | null };
};

/** Checks an account's balance and its proof, and that a changed proof is refuted. */
export async function checkRow(
  { value, root, proof }: VerifiedRow,
  known: { readonly key: string; readonly root: string; readonly cents: number },
  context: Context,
): Promise<CheckedRow> {
  const { key } = known;
  expectEqual('the root of the proof', root, known.root);
  expectEqual(`the row ${key}`, JSON.stringify(value), JSON.stringify({ cents: known.cents }));
  const honest = await verifyOffline(proof, context);
  expectEqual('the verdict on the row', honest.verdict, 'verified');
  const { verdict, code } = await verifyOffline(withChangedBalance(proof, key), context);
  expectEqual('the verdict on the changed row', verdict, 'refuted');
  return { row: { key, value, verdict: honest.verdict }, tampered: { verdict, code } };
}

/** A copy of a row's proof in which the balance begins with a 7. */
function withChangedBalance(proof: Uint8Array, key: string): Uint8Array {
  const copy = Buffer.from(proof);
  const lineStart = `["${key}",{"cents":`;
  const at = copy.indexOf(lineStart);
  assert(at >= 0, 'a proof contains its row');
  copy.write('7', at + lineStart.length);
  return new Uint8Array(copy);
}
