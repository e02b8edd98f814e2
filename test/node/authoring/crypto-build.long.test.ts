// Goal: the committed crypto.wasm is what the pinned sources of libsodium and BearSSL compile to.
// Method: rebuild it from the archives in the folder CRYPTO_SOURCES, which `.ci/long` fills from Debian.
// Needs: libsodium
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { buildCrypto } from '../../../programs/runtime/javascript/crypto/build.ts';

const folder = process.env.CRYPTO_SOURCES;
const committed = new URL(
  '../../../programs/runtime/javascript/crypto/crypto.wasm',
  import.meta.url,
);

// It needs the archives of both libraries.
test.skipIf(!folder)('with CRYPTO_SOURCES, the build gives the committed bytes', async () => {
  expect(readFileSync(committed).equals(await buildCrypto(folder!))).toBe(true);
});

test('the build refuses other sources', async () => {
  const other = temporaryFolder('program');
  onTestFinished(() => removeTemporaryFolder(other));
  writeFileSync(join(other, 'libsodium_1.0.18.orig.tar.gz'), 'other');
  await expect(buildCrypto(other)).rejects.toThrow('has the SHA-256');
});
