/** Warns about files that Python's defaults would misread. A script gets the bytes of its input unchanged. */

import { tryOrNull } from '../../../protocol/errors.ts';
import { oneLine } from '../../base/text.ts';
import type { InputFile } from '../../program/input.ts';

const fileCountMax = 20;
const sampleBytesMax = 2 ** 20;
const separators = { ',': 'commas', ';': 'semicolons', '\t': 'tabs', '|': 'vertical bars' };

/** Looks at the start of the first files, and reports each kind of problem once. */
export async function inputWarnings(
  source: string,
  files: readonly InputFile[],
): Promise<string[]> {
  const paths = new Map<string, string>();
  // A stream has no size, and cannot be read twice.
  for (const file of files.filter(({ bytes }) => bytes !== null).slice(0, fileCountMax))
    for await (const piece of file.open()) {
      for (const problem of problemsOf(source, piece.subarray(0, sampleBytesMax)))
        paths.set(problem, paths.get(problem) ?? file.path);
      break;
    }
  return [...paths].map(([problem, path]) => `${oneLine(path)} ${problem}`);
}

/** Leaves out the problems that the script appears to handle. */
export function problemsOf(source: string, start: Uint8Array): string[] {
  if (start.includes(0)) return [];
  const problems: string[] = [];
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(start, { stream: true });
  const readsBytes = /stdin\.buffer|read_bytes|["']rb["']/.test(source);
  const decodeAs = (name: string): string =>
    `pass encoding="${name}" to sys.stdin.reconfigure() or open()`;
  if (text.startsWith('\ufeff') && !readsBytes && !/8.sig|feff/i.test(source))
    problems.push(
      `begins with a byte-order mark, which Python reads as part of the first line: ${decodeAs('utf-8-sig')}`,
    );
  if (!isUtf8(start) && !readsBytes && !/encoding\s*=\s*(?!["']utf-?8)\S/i.test(source))
    problems.push(
      `is not UTF-8: convert it, or, if it was saved on Windows, ${decodeAs('cp1252')}`,
    );
  if (!/\bcsv\.reader|DictReader/.test(source)) return problems;

  const lines = text
    .replace(/"[^"]*"/g, 'x')
    .split('\n', 20)
    .filter((line) => line.trim() !== '');
  const cells = (line: string, separator: string): number =>
    line.split(separator).filter((cell) => cell.trim() !== '').length;
  const splitLines = (separator: string): number =>
    lines.filter((line) => cells(line, separator) > 1).length;
  const [separator, name] = Object.entries(separators).sort(
    ([a], [b]) => splitLines(b) - splitLines(a),
  )[0]!;
  if (2 * splitLines(separator) <= lines.length) return problems;
  if (separator !== ',' && !/delimiter|dialect|Sniffer/.test(source))
    problems.push(
      `seems to be separated by ${name}: pass delimiter=${JSON.stringify(separator)} to the CSV reader`,
    );
  if (
    cells(lines[0]!, separator) === 1 &&
    !lines[0]!.startsWith(separator) &&
    !/readline|next\(sys/.test(source)
  )
    problems.push('seems to have a title above its header row: remove the lines above the header');
  return problems;
}

function isUtf8(start: Uint8Array): boolean {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  return tryOrNull(() => decoder.decode(start, { stream: true })) !== null;
}
