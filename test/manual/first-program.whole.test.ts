// Goal: the tutorial leads from an empty folder to verified results of programs in three languages.
// Method: follow the page in a terminal. Each job starts a temporary network, as the page says.
import { afterAll, expect, test } from 'vitest';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);

test('the first programs print what the tutorial shows', async () => {
  expect(await terminal.follow('docs/start/first-program.md')).toBe(3);
  expect(terminal.find('anwansi verify').out).toMatch(/^VERIFIED job/m);
});
