/** Small pieces of text that the reports of several kinds share. */
import type { ProgramIdentity } from '../../protocol/receipt/job/question.ts';
import { cutText, oneLine } from '../base/text.ts';
import { rootOf } from '../engines/sql/match-files.ts';
import type { InputFile } from '../program/input.ts';

export function capitalized(text: string): string {
  return text.replace(/^./, (first) => first.toUpperCase());
}

export function sentence(clause: string): string {
  return `${capitalized(clause)}.`;
}

/** A chain time. A forged file can put it beyond all dates. */
export function dateText(timeMs: number): string {
  const date = new Date(timeMs);
  if (Number.isNaN(date.getTime())) return `${timeMs} ms after 1970`;
  return date.toISOString().replace(/T(.{8}).*/, ' $1 UTC');
}

/** The name of a program, which is believed only of the programs that Anwansi released. */
export function programWords({ bundled, name, version }: ProgramIdentity): string {
  if (bundled !== null) return `${bundled}, an example program of Anwansi`;
  if (name === '') return 'an unknown program without a name';
  const claimed = JSON.stringify(`${name} ${version}`.trimEnd());
  return `an unknown program that calls itself ${oneLine(claimed)}`;
}

/** The files and folders that the reader named to get these files. */
export function namedPaths(files: readonly InputFile[]): readonly string[] {
  const named = files.map((file) => (file.isFound === true ? rootOf(file) || './' : file.path));
  return [...new Set(named)];
}

/** The first few of some untrusted names. */
export function fewNames(names: readonly string[]): string {
  const shown = names
    .slice(0, 3)
    .map((name) => oneLine(cutText(name, 80)))
    .join(', ');
  return names.length > 3 ? `${shown} and ${names.length - 3} more` : shown;
}
