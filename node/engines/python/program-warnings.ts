/** Finds code in a `map`/`combine` program that can give another result than on its author's computer. */
import { oneLine } from '../../base/text.ts';
import type { SideFile } from '../wasi/origin.ts';
import { unpackModules } from './modules.ts';
import type { EngineVersion } from './release.ts';
import { sourceText } from './source.ts';

// The sources may come from any receipt, so every repetition is bounded.
const clockPatterns = [
  /\b(now|utcnow|today|uuid[167])\(|\bdate(time)?\.(now|utcnow|today)\b/,
  /\btime\.time(_ns)?\b|\bclock_gettime|\bfrom time import\b.{0,200}(\btime(_ns)?\b|\*)/,
  /\bimport time as\b|\b(localtime|gmtime|formatdate|time\.(as)?ctime)\((None)?\)/,
  /(\btime\.|(?<![.\w]))strftime\((\w{1,80}|"[^"]{0,80}"|'[^']{0,80}')\)/,
  // SQLite
  /[(,] ?'now'[,)]|\bCURRENT_(DATE|TIME)|\bcurrent_timestamp\b/,
];
const libcPatterns = [/\b(strftime|setlocale)\b|["']TZ["']|%[-_0^#]{0,3}[klP]|%[\^#][A-Za-z]/];
const shownCountMax = 3;

/**
 * The submitter and the verifier both get these. Reading the clock is not an error, because a program
 * may only log the time or measure a duration. A search also covers code that no sampled item reaches.
 * @throws PythonError PYTHON_MODULE
 */
export async function programWarnings(
  files: readonly SideFile[],
  engine: EngineVersion,
): Promise<readonly string[]> {
  const modules = (await unpackModules(files)).filter(({ name }) => name.endsWith('.py'));
  const clock = placesOf(clockPatterns, modules);
  const libc = engine === 1 && placesOf(libcPatterns, modules);
  return [
    clock &&
      `The program may read the clock (${clock}), which starts in 1970. A result that depends on today's date is wrong, and that includes a two-digit year in dateutil. Pass the date as a parameter, and parse dates with strptime.`,
    libc &&
      `The program uses time formats, locales or TZ (${libc}) in version 1 of the Python engine, which ignores locales and TZ, and formats directives such as %l as an empty string. For version 2, build it again, and do not continue an earlier receipts file.`,
  ].flatMap((warning) => warning || []);
}

/** The first matching line in each top-level module or package; empty if there is none. */
function placesOf(patterns: readonly RegExp[], modules: readonly SideFile[]): string {
  const matches = (line: string): boolean =>
    !line.trimStart().startsWith('#') && patterns.some((pattern) => pattern.test(line));
  const places = new Map<string, string>();
  for (const { name, bytes } of modules) {
    const top = name.split('/')[0]!;
    if (places.has(top)) continue;
    const at = (sourceText(bytes) ?? '').split('\n').findIndex(matches);
    if (at >= 0) places.set(top, `${oneLine(name)}:${at + 1}`);
  }
  const rest = places.size > shownCountMax ? ` and ${places.size - shownCountMax} more` : '';
  return [...places.values()].slice(0, shownCountMax).join(', ') + rest;
}
