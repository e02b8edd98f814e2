/** Divides the lines of one specification page among several test files. */
import { specLines } from './lines.ts';

/**
 * The lines of a page outside the inclusive `own` ranges, which other files must cover. The result is
 * in the form that `reachEveryLine` takes.
 */
export function linesElsewhere(
  page: string,
  own: readonly (readonly [first: number, last: number])[],
): Readonly<Record<string, string>> {
  const isOwn = (line: string): boolean =>
    own.some(([first, last]) => Number(line.slice(1)) >= first && Number(line.slice(1)) <= last);
  const others = specLines(page).filter((line) => !isOwn(line));
  return Object.fromEntries(others.map((line) => [line, `another ${page} test reaches it`]));
}
