// Goal: `verify` says what to do about a file that it cannot decode.
// Method: files that end after their header, with a known and an unknown version.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encode } from 'cborg';
import { afterAll, expect, test } from 'vitest';
import { verify } from '../../../../node/cli/verify/verify.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const { directory, remove } = newPlace();
afterAll(remove);

test.each([
  ['attestation', 23, 'ATTEST_VERSION', 'Upgrade'],
  ['attestation', 1, 'ATTEST_WRONG', 'Attest the receipt again'],
  ['receipt', 23, 'RECEIPT_VERSION', 'Upgrade'],
  ['statement', 23, 'STATEMENT_VERSION', 'Upgrade'],
  ['statement', 1, 'TABLE_PROOF_MALFORMED', 'a new copy'],
  ['table-proof', 23, 'TABLE_PROOF_VERSION', 'Upgrade'],
])('%s of version %i gets advice for %s', async (kind, version, code, advice) => {
  writeFileSync(join(directory, 'file'), encode([`anwansi-${kind}`, version]));
  const { out } = await runWords([verify], ['verify', 'file', '--trust', 'dev'], { directory });
  expect(out.trimEnd().split('\n').slice(-2)).toEqual([
    expect.stringContaining(advice),
    expect.stringContaining(code),
  ]);
});
