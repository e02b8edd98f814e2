/** Bundles the verifier, the web worker and the web pages into self-contained files. */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type BuildOptions, build, buildSync, type Plugin } from 'esbuild';
import { codeCatalogue, codeEntry } from '../node/base/codes.ts';
import { sqlEngine } from '../node/engines/sql/engine.ts';
import { browserRemedy } from '../pages/browser-text.ts';
import { bundleOptions } from './bundle-options.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The codes that a report of the verifier can have. */
const verdictPattern =
  /^((AUDIT|RECEIPT|STATE_PROOF|TABLE_PROOF|ANSWER_PROOF)_|TABLE_ROWS_NEEDED$)/;
const verdictCodes = codeCatalogue.filter(({ code }) => verdictPattern.test(code));

const refutingCodes = codeCatalogue
  .filter(({ exitCode }) => exitCode === codeEntry('TABLE_ANSWER_WRONG')!.exitCode)
  .map(({ code }) => code);

const common = {
  absWorkingDir: root,
  bundle: true,
  minify: true,
  write: false,
  // This empties `mark` in protocol/assert.ts, so the bundler removes its calls.
  dropLabels: ['IN_TESTS'],
} satisfies BuildOptions;

function bundle(options: BuildOptions): string {
  return buildSync({ ...common, ...options }).outputFiles![0]!.text;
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
  const define = { codes: codesOf(verdictPattern), workerSource: quoted(workerText()) };
  return pageText('audit', bundle({ ...bundleOptions.page('audit'), define }), [
    "connect-src 'none'",
  ]);
}

/** Only the OpenAPI document needs the summaries of routes. */
function withoutSummaries(path: string): string {
  const source = readFileSync(path, 'utf8');
  return /api-schema.routes/.test(path) ? source.replace(/^ +summary:\s+'.*',$/gm, '') : source;
}

/** esbuild can drop the unused parts of zod, which are half of the page, only from a namespace import. */
const smallerZod: Plugin = {
  name: 'smaller zod',
  setup: ({ onLoad }) => {
    // Every schema refers to this module, but only `toJSONSchema` calls it, and no page does that.
    onLoad({ filter: /zod.v4.core.json-schema-processors\.js$/ }, () => ({
      loader: 'empty',
      contents: '',
    }));
    onLoad({ filter: /node.(api-schema|client).+\.ts$/ }, ({ path }) => ({
      loader: 'ts',
      contents: withoutSummaries(path).replace(
        /^import \{ z \} from '(zod|@hono\/zod-openapi)';$/m,
        "import * as z from 'zod';",
      ),
    }));
  },
};

async function explorerScript(
  entry: string,
  define: Readonly<Record<string, string>>,
): Promise<string> {
  const options = {
    ...bundleOptions.page('explorer'),
    entryPoints: [`pages/explorer/${entry}.ts`],
    define,
  };
  const { outputFiles } = await build({ ...common, ...options, plugins: [smallerZod] });
  return outputFiles![0]!.text;
}

/** The explorer, which connects only to the node that served it. Its page pins the hashes of its workers. */
export async function explorerFiles(): Promise<Record<string, string>> {
  const sqlEngineText = quoted(Buffer.from(await sqlEngine()).toString('base64'));
  const scripts = {
    'tables.js': await explorerScript('workers/tables', {}),
    'jobs.js': await explorerScript('workers/jobs', { sqlEngineText }),
  };
  const digests = Object.entries(scripts).map(([name, text]) => [name, digestOf(text)]);
  const script = await explorerScript('main', {
    codes: codesOf(
      /^(AUDIT|RECEIPT|INPUT|JOB|NETWORK|CLIENT|API|STATEMENT)_|^TABLE_(ANSWER|VERSION)/,
    ),
    refutingCodes: quoted(refutingCodes),
    scriptDigests: quoted(Object.fromEntries(digests)),
  });
  // With trusted types, the browser refuses to interpret a string as markup.
  const policy = [
    "connect-src 'self'",
    "require-trusted-types-for 'script'",
    'trusted-types worker',
  ];
  return { 'index.html': pageText('explorer', script, policy), ...scripts };
}

/**
 * One HTML file of the folder `pages/NAME`, with a policy that allows its own script only.
 * @param own - Additional directives for the content security policy.
 */
function pageText(name: string, source: string, own: readonly string[]): string {
  const script = source.replaceAll('</script', '<\\/script');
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

/** The remedies of some codes, as source text. Only a verdict shows a meaning; an error has its message. */
function codesOf(pattern: RegExp): string {
  // The explorer leaves out an error's remedy if that is meant for the command line.
  const isShown = (code: string, remedy: string): boolean =>
    verdictPattern.test(code) || !browserRemedy(remedy).includes('`');
  const matching = codeCatalogue.filter(
    ({ code, remedy }) => pattern.test(code) && isShown(code, remedy),
  );
  const codes = matching.map(({ code, meaning, remedy }) => [
    code,
    [verdictPattern.test(code) ? meaning : '', browserRemedy(remedy)],
  ]);
  return quoted(Object.fromEntries(codes));
}

function quoted(value: unknown): string {
  return JSON.stringify(value);
}

/** The hash by which a content security policy allows a script or style. */
function digestOf(text: string): string {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`;
}
