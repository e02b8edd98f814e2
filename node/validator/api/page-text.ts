/** Reads the HTML of the web pages, and builds a trust file into the audit page. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { assert } from '../../../protocol/assert.ts';
import { type Checkpoint, formatTrust } from '../../../protocol/receipt/trust/trust.ts';

const builder = fileURLToPath(new URL('../../../packaging/build.mjs', import.meta.url));
const buildMsMax = 25_000;
const pageBytesMax = 8 * 1024 * 1024;

/** The contents of a page's files by their names. The page itself is `index.html`. */
export type WebFiles = Readonly<Record<string, string>>;

/** Reads a page from the package. In a clone of the repository, builds it instead. */
export async function readPageFiles(name: 'audit' | 'explorer'): Promise<WebFiles> {
  const built = (file: string): string =>
    fileURLToPath(new URL(`../../../pages/${file}`, import.meta.url));
  const path = built(name === 'audit' ? 'audit.html' : 'explorer.json');
  // Use a separate process, because bundling would block this one for a second.
  const args = ['--no-warnings', builder, `${name}-page`];
  const limits = { timeout: buildMsMax, maxBuffer: pageBytesMax };
  const text = existsSync(path)
    ? await readFile(path, 'utf8')
    : (await promisify(execFile)(process.execPath, args, limits)).stdout;
  return name === 'audit' ? { 'index.html': text } : JSON.parse(text);
}

const trustTag = (content: string): string =>
  `<meta id="built-in-trust" name="anwansi-trust" content="${content}">`;

/** The trust file is data in an attribute, so the script and its hash in the page's policy stay the same. */
export function withTrust(auditPage: string, trust: Checkpoint): string {
  assert(auditPage.includes(trustTag('')), 'the audit page has a place for a trust file');
  return auditPage.replace(trustTag(''), () => trustTag(encodeURIComponent(formatTrust(trust))));
}
