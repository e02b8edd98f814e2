/** Recognizes files that no output may replace, because a secret cannot be computed again. */
import { readFile, stat } from 'node:fs/promises';

const secretName = /\.(key|token|opening)$/;
/** A seed, a group key, an API token, or a key of SSH or TLS. */
const secretText =
  /^(anwansi-group-\d+:|[\w-]+\.)?[0-9a-f]{64}\s*$|^-----BEGIN [A-Z ]*PRIVATE KEY/i;
/** An RSA key of 16,384 bits has about 13 kB. */
const secretBytesMax = 16 * 1024;

/** Says why a file must not be replaced, or returns null if it may be. */
export async function secretRefusal(file: string): Promise<string | null> {
  const found = await stat(file).catch(() => null);
  if (!found?.isFile() || found.size === 0 || found.size > secretBytesMax) return null;
  // A digest looks like a seed, but only a secret is hidden from other users.
  const text = (found.mode & 0o077) === 0 ? await readFile(file, 'utf8').catch(() => '') : '';
  const isSecret = secretName.test(file) || secretText.test(text);
  return isSecret ? `${file} looks like a key or another secret, and was not changed` : null;
}
