// Goal: the entry points that the manual offers for Node 20 use no newer built-in function.
// Method: search their bundles, because the type checker sees newer functions through dependencies.
// .ci/run also runs the standalone verifier on the system's Node.
import { build } from 'esbuild';
import { expect, test } from 'vitest';

const newerFunctions = new RegExp(
  [
    /\b(Map|Object)\.groupBy|Promise\.(withResolvers|try)|Array\.fromAsync|\bIterator\.from/,
    /\.(keys|values|entries)\(\)\s*\.(map|filter|some|every|find|flatMap|reduce|take|drop|toArray)\(/,
    /(?<!\bz\d*)\.(union|intersection|difference|isSubsetOf|isSupersetOf|isDisjointFrom)\(/,
  ]
    .map(({ source }) => source)
    .join('|'),
);

async function linesWithNewerFunctions(entry: string): Promise<string[]> {
  const { outputFiles } = await build({
    entryPoints: [new URL(`../../${entry}`, import.meta.url).pathname],
    bundle: true,
    write: false,
    platform: 'node',
    // Without the condition `module`, imports resolve as they do in Node.
    conditions: [],
    format: 'esm',
    packages: 'external',
  });
  return outputFiles[0]!.text.split('\n').filter((line) => newerFunctions.test(line));
}

test.each([
  'protocol/index.ts',
  'protocol/verify.ts',
  'node/client/index.ts',
  'packaging/anwansi-verify/main.ts',
])('%s uses no function that Node 20 lacks', async (entry) =>
  expect(await linesWithNewerFunctions(entry)).toEqual([]),
);

test('the search finds such functions in code for Node 22', async () => {
  expect(await linesWithNewerFunctions('node/validator/tables/page-store/files.ts')).not.toEqual(
    [],
  );
});
