// Goal: a computer without SIMD says so, and blames no query, program or receipt for it.
// Method: run commands with V8's flags that imitate an old x64 processor, and without them.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { anwansi, documentOf, newPlace } from '../../../support/cli/anwansi-process.ts';
import { release03 } from '../../../support/released/stored-files.ts';

const place = newPlace();
afterAll(place.remove);
for (const name of ['groups.receipt', 'sales.csv', 'net/trust.json'])
  writeFileSync(join(place.directory, name.replace('net/', '')), release03.read(name));

const environment = { XDG_CACHE_HOME: place.temporary };
const oldProcessor = ['--no-enable-sse4-1', '--no-enable-ssse3'];
const run = (words: readonly string[], nodeOptions: readonly string[]) =>
  anwansi([...words, '--json'], { place, nodeOptions, environment });

// V8 has these flags only on x64.
describe.skipIf(process.arch !== 'x64')('without SIMD', () => {
  test.each([
    [['sql', 'select 1', '--local']],
    [['sql', "select count(*) from 'sales.csv'", '--local']],
    [['verify', 'groups.receipt', '--trust', 'trust.json', '--input', 'sales.csv']],
  ])('%j fails with its own code', async (words) => {
    const failure = async () => {
      const ended = await run(words, oldProcessor);
      return [ended.exitCode, documentOf(ended).errors[0]?.code];
    };
    expect(await failure()).toEqual([1, 'EXECUTOR_NO_SIMD']);
    expect((await run(words, [])).exitCode).toBe(0);
    expect(await failure(), 'with the engine in the cache').toEqual([1, 'EXECUTOR_NO_SIMD']);
  });
});
