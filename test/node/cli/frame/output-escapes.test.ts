// Goal: untrusted text, such as a file name or a compiler message, cannot control the terminal.
// Method: put escape sequences in everything that a command prints, with and without colors.
import { expect, test } from 'vitest';
import { type Output, openOutput } from '../../../../node/cli/frame/output.ts';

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

function printed(isTTY: boolean, json: boolean, print: (output: Output) => void): Buffer {
  const chunks: Buffer[] = [];
  const stdout = { isTTY, write: (chunk: string | Uint8Array) => chunks.push(Buffer.from(chunk)) };
  const options = { json, quiet: true, verbosity: 0, color: false, environment: {} };
  const output = openOutput({ ...options, stdout, stderr: stdout });
  print(output);
  output.end(null, true);
  return Buffer.concat(chunks);
}

test('escapes a result on a terminal, and not in a pipe', () => {
  const text = `${hostile}\té\r\n`;
  for (const print of [
    (output: Output) => output.result(null, text),
    (output: Output) => output.result(null, Buffer.from(text)),
    (output: Output) => output.event(null, text),
  ]) {
    expect(`${printed(true, false, print)}`).toBe(
      '\\u001b]0;owned\\u0007a\\u000d\\u009b2J\\u202eb\té\r\n\n',
    );
    expect(`${printed(false, false, print)}`).toContain(text);
  }
  const binary = (output: Output): void => output.result(null, Uint8Array.of(0x9b));
  expect(printed(true, false, binary)).toEqual(Buffer.from('\ufffd\n'));
  expect([...printed(false, false, binary)]).toEqual([0x9b]);
});

test('a JSON document keeps its value on a terminal', () => {
  const text = `${printed(true, true, (output) => output.result(hostile, ''))}`;
  expect(text).not.toMatch(/[^\P{Cc}\n]|\u202e/u);
  expect(JSON.parse(text).data).toBe(hostile);
});
