// Goal: the commands in docs/reference/example-programs.md, copied unchanged, print what the page says.
// Method: run each block with a real shell and the real command line, on an embedded network.
import { afterAll, expect, test } from 'vitest';
import { blocksOf } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const commands = blocksOf('docs/reference/example-programs.md').filter(({ output }) => output);

test('the page has commands', () => {
  expect(commands.length).toBeGreaterThanOrEqual(6);
});

test.each(commands)('$text', async ({ text, output }) => {
  await terminal.paste(text);
  expect(terminal.history.at(-1)!.out).toBe(output!.text.trimEnd());
});
