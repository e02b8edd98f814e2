/**
 * Builds crypto.wasm from crypto.c and the sources of libsodium and BearSSL.
 *
 * Download those with `apt-get source --download-only libsodium bearssl` on Debian 12, and run
 * `node programs/runtime/javascript/crypto/build.ts FOLDER`.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';

/** The archives of both libraries, with their SHA-256. */
const archives = {
  'libsodium_1.0.18.orig.tar.gz':
    'd59323c6b712a1519a5daf710b68f5e7fde57040845ffec53850911f10a5d4f4',
  'bearssl_0.6+dfsg.1.orig.tar.xz':
    '102a625bd8f6155260867a50c508df8d8c3f796985dd744df1a68e5cd1a79004',
};

const sodium = 'libsodium-1.0.18/src/libsodium';
const bear = 'bearssl-0.6';

const within = (folder: string, names: string): string[] =>
  names.split(/\s+/).map((name) => `${folder}/${name}.c`);

const librarySources = [
  ...within(
    sodium,
    `crypto_sign/ed25519/ref10/open crypto_sign/ed25519/ref10/sign crypto_verify/sodium/verify
    crypto_core/ed25519/ref10/ed25519_ref10 crypto_hash/sha256/cp/hash_sha256_cp
    crypto_hash/sha512/cp/hash_sha512_cp`,
  ),
  ...within(`${bear}/src/ec`, 'ec_p256_m31 ec_secp256r1 ecdsa_i31_vrfy_raw ecdsa_i31_bits'),
  ...within(`${bear}/src/ec`, 'ec_secp384r1 ec_secp521r1'),
  ...within(
    `${bear}/src/int`,
    `i31_add i31_bitlen i31_decmod i31_decode i31_encode i31_fmont i31_iszero i31_modpow i31_montmul
    i31_muladd i31_ninv31 i31_rshift i31_sub i31_tmont i32_div32`,
  ),
  `${bear}/src/codec/ccopy.c`,
];

/** Clang 14 makes position-independent code for one target only. */
const compileFlags = [
  ...'--target=wasm32-unknown-emscripten -O3 -flto -fPIC -fvisibility=hidden -mbulk-memory'.split(
    ' ',
  ),
  ...'-nostdlibinc -isystem /usr/include/wasm32-wasi -U__EMSCRIPTEN__ -D__wasi__'.split(' '),
  ...'-DCONFIGURED=1 -DNATIVE_LITTLE_ENDIAN -DSODIUM_STATIC -DNDEBUG'.split(' '),
  ...[`-I${sodium}/include/sodium`, `-I${bear}/inc`, `-I${bear}/src`],
];
const linkFlags = '--experimental-pic -shared -Bsymbolic --lto-O3 --strip-all'.split(' ');

/** With clang and lld 14 and the headers of wasi-libc, this gives the bytes of crypto.wasm. */
export async function buildCrypto(archiveFolder: string): Promise<Uint8Array> {
  const cwd = temporaryFolder('program');
  try {
    for (const [name, expected] of Object.entries(archives)) {
      const path = resolve(archiveFolder, name);
      const digest = createHash('sha256').update(readFileSync(path)).digest('hex');
      if (digest !== expected)
        throw new Error(`${path} has the SHA-256 ${digest}, not ${expected}`);
      execFileSync('tar', ['-xf', path], { cwd });
    }
    const sources = [fileURLToPath(new URL('crypto.c', import.meta.url)), ...librarySources];
    execFileSync('/usr/bin/clang', [...compileFlags, '-c', ...sources], { cwd });
    const objects = sources.map((path) => basename(path).replace(/c$/, 'o'));
    execFileSync('/usr/bin/wasm-ld', [...linkFlags, ...objects, '-o', 'crypto.wasm'], { cwd });
    return new Uint8Array(readFileSync(join(cwd, 'crypto.wasm')));
  } finally {
    await removeTemporaryFolder(cwd);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(new URL('crypto.wasm', import.meta.url), await buildCrypto(process.argv[2] ?? '.'));
