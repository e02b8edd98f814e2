/** Bundles the verifier, the web worker and the web pages into self-contained files. */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type BuildOptions, buildSync } from 'esbuild';
import { codeCatalogue } from '../node/base/codes.ts';
import { sqlEngine } from '../node/engines/sql/engine.ts';
import { bundleOptions } from './bundle-options.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The codes that a report of the verifier can have. */
const verdictPattern =
  /^((AUDIT|RECEIPT|STATE_PROOF|TABLE_PROOF|ANSWER_PROOF)_|TABLE_ROWS_NEEDED$)/;
const verdictCodes = codeCatalogue.filter(({ code }) => verdictPattern.test(code));

function bundle(options: BuildOptions): string {
  const { outputFiles } = buildSync({
    absWorkingDir: root,
    bundle: true,
    minify: true,
    ...options,
    write: false,
  });
  return outputFiles![0]!.text;
}

/** The worker of `anwansi/browser`, as one classic script. */
export function workerText(): string {
  return bundle(bundleOptions.worker);
}

/** The command `anwansi-verify`. */
export function verifierText(): string {
  const { version } = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
  return bundle({
    ...bundleOptions.verifier,
    banner: { js: '#!/usr/bin/env node' },
    define: {
      version: quoted(version),
      exitCodeTable: quoted(
        Object.fromEntries(verdictCodes.map(({ code, exitCode }) => [code, exitCode])),
      ),
      workerSource: quoted(workerText()),
      keeperText: quoted(readFileSync(`${root}/programs/runtime/outputs/keeper-1.wasm`, 'base64')),
      shim1Text: quoted(readFileSync(`${root}/programs/runtime/wasi/shim-1.wasm`, 'base64')),
      shim2Text: quoted(readFileSync(`${root}/programs/runtime/wasi/shim-2.wasm`, 'base64')),
    },
  });
}

/** The audit page: one self-contained HTML file that may not use the network. */
export function auditPageText(): string {
  return pageText('audit', {
    define: {
      codes: codesOf(verdictPattern),
      workerSource: quoted(workerText()),
    },
    policy: ["connect-src 'none'"],
  });
}

/** The console: one HTML file, which connects only to the node that served it. */
export async function consolePageText(): Promise<string> {
  const sqlEngineText = quoted(Buffer.from(await sqlEngine()).toString('base64'));
  return pageText('console', {
    define: { codes: codesOf(/^(AUDIT|RECEIPT|INPUT|JOB|NETWORK|CLIENT|API)_/), sqlEngineText },
    // With trusted types, the browser refuses to interpret a string as markup.
    policy: ["connect-src 'self'", "require-trusted-types-for 'script'", 'trusted-types worker'],
  });
}

type PageParts = {
  readonly define: Readonly<Record<string, string>>;
  /** Additional directives for the content security policy. */
  readonly policy: readonly string[];
};

/** One HTML file of the folder `pages/NAME`, with a policy that allows its own script only. */
function pageText(name: string, { define, policy: own }: PageParts): string {
  const script = bundle({ ...bundleOptions.page(name), define }).replaceAll(
    '</script',
    '<\\/script',
  );
  const style = bundle({ entryPoints: [`pages/${name}/${name}.css`], target: 'es2022' });
  const policy = [
    "default-src 'none'",
    ...own,
    `script-src '${digestOf(script)}' 'wasm-unsafe-eval'`,
    `style-src '${digestOf(style)}'`,
    'worker-src blob:',
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ');
  const head = `<meta http-equiv="Content-Security-Policy" content="${policy}">`;
  return readFileSync(`${root}/pages/${name}/${name}.html`, 'utf8')
    .replace('<meta charset="utf-8">', (found) => `${found}\n${head}`)
    .replace(/<link rel="stylesheet".*>/, () => `<style>${style}</style>`)
    .replace(/<script type="module".*<\/script>/, () => `<script>${script}</script>`);
}

/** Meaning and remedy of some codes, as source text. */
function codesOf(pattern: RegExp): string {
  const matching = codeCatalogue.filter(({ code }) => pattern.test(code));
  const codes = matching.map(({ code, meaning, remedy }) => [code, [meaning, remedy]]);
  return quoted(Object.fromEntries(codes));
}

function quoted(value: unknown): string {
  return JSON.stringify(value);
}

/** The hash by which a content security policy allows a script or style. */
function digestOf(text: string): string {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`;
}
