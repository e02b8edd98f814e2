// Goal: docs/guides/transactions.md works as written.
// Method: follow its blocks in order, with the command line in real processes, on the network that it names.
import { appendFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot, startAnwansi } from '../support/cli/anwansi-process.ts';
import { wordsOf } from '../support/pages/commands.ts';
import { until } from '../support/until.ts';

const page = readFileSync(join(packageRoot, 'docs/guides/transactions.md'), 'utf8');

test('the commands and the script print what their comments say', async () => {
  const place = newPlace();
  const at = (path: string): string => join(place.directory, path);
  const devWords = /`anwansi (dev [^`]*)`/.exec(page)![1]!.split(' ');
  const dev = startAnwansi([...devWords, '--api-port', '0', '--json'], { place });
  onTestFinished(async () => {
    dev.child.kill();
    await dev.ended;
    place.remove();
  });
  await until('it starts', () => dev.out().includes('\n'));
  const { api } = JSON.parse(dev.out().split('\n')[0]!);
  mkdirSync(at('node_modules'));
  symlinkSync(packageRoot, at('node_modules/anwansi'));

  let count = 0;
  const check = async (run: ReturnType<typeof startAnwansi>, told: string): Promise<void> => {
    const { exitCode, out, err } = await run.ended;
    const printed = new TextDecoder().decode(out) + err;
    expect.soft([exitCode, printed]).toEqual([0, expect.stringContaining(told)]);
    count++;
  };
  for (const [, kind, file, code = ''] of page.matchAll(/^```(\w+) ?(.*)\n([^`]*)^```/gm)) {
    if (file) writeFileSync(at(file), code);
    if (kind === 'ts') appendFileSync(at('shop/source/program.ts'), code);
    if (kind === 'js') {
      const script = at('script.mjs');
      writeFileSync(script, code.replace('http://127.0.0.1:26922', api));
      await check(startAnwansi([], { place, script }), /; \/\/ (.*)/.exec(code)![1]!);
    }
    for (const [, text = '', told = ''] of code.matchAll(/^(anwansi .*?) +# (.*)$/gm)) {
      const words = wordsOf({ text }, place.directory);
      const needsNode = ['table', 'account'].includes(words[0]!);
      await check(startAnwansi(needsNode ? [...words, '--api', api] : words, { place }), told);
    }
  }
  expect(count).toBe(page.match(/^anwansi |^```js$/gm)!.length);
});
