// Goal: untrusted text, such as a file name or a compiler message, cannot control the terminal.
// Method: put escape sequences in everything that goes to standard error, with and without colors.
import { expect, test } from 'vitest';
import { openOutput } from '../../../../node/cli/frame/output.ts';

const hostile = '\u001b]0;owned\u0007a\r\u009b2J\u202eb';
const told = (environment: Record<string, string>): string => {
  let text = '';
  const stderr = { write: (chunk: string | Uint8Array) => (text += chunk) };
  const stdout = { write: () => undefined };
  const options = { json: false, quiet: false, verbosity: 1, color: true };
  const output = openOutput({ stdout, stderr, environment, ...options });
  output.note(hostile);
  output.warn(hostile);
  output.detail(hostile);
  output.end(
    { code: 'CODE', message: hostile, hint: `${hostile}\n\ttwo`, retryable: false },
    false,
  );
  return text;
};

test('replaces control characters with a placeholder, but keeps newlines and tabs', () => {
  const text = told({});
  expect(text).not.toMatch(/[^\P{Cc}\n\t]|\u202e/u);
  expect(text.match(/\ufffd\]0;owned\ufffda\ufffd\ufffd2J\ufffdb/g)).toHaveLength(5);
  expect(text).toContain('b\n\ttwo\n');
});

test("keeps the command line's own color codes", () => {
  const text = told({ FORCE_COLOR: '1' });
  expect(text).toContain('\u001b[31merror CODE\u001b[');
  expect(text).not.toContain('owned\u0007');
});
