// Goal: the commands in docs/reference/example-programs.md, copied unchanged, print what the page says.
// Method: run each block with a real shell and the real command line, on an embedded network.
import { afterAll, expect, test } from 'vitest';
import { anwansi, newPlace } from '../support/cli/anwansi-process.ts';
import { pageCommands, wordsOf } from '../support/pages/commands.ts';

const place = newPlace();
afterAll(() => place.remove());
const commands = pageCommands('reference/example-programs.md');

test('the page has commands', () => {
  expect(commands.length).toBeGreaterThanOrEqual(6);
});

test.each(commands)('$text', async (command) => {
  const words = wordsOf(command, place.directory);
  const { exitCode, err, out } = await anwansi(words, { place });
  expect(exitCode, err).toBe(0);
  expect(Buffer.from(out).toString()).toBe(command.expected);
});
