/** Requires a test file to reach every numbered line of the specification pages that it covers. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect } from 'vitest';
import { observeMarks } from '../../../protocol/assert.ts';
import { projectFiles } from '../project-files.ts';

/** The letter of each series of lines. Most series are named after the page that has most of them. */
export const seriesLetters: Readonly<Record<string, string>> = {
  codec: 'E',
  crypto: 'K',
  merkle: 'M',
  sampling: 'S',
  algebra: 'N',
  execution: 'X',
  job: 'J',
  account: 'Q',
  consensus: 'C',
  aggregation: 'A',
  hidden: 'H',
  certificates: 'CT',
  voting: 'VT',
  parts: 'PT',
  schedule: 'SC',
  ledger: 'L',
  epochs: 'G',
  machine: 'U',
  four: 'F',
  table: 'Z',
  receipt: 'V',
  replica: 'R',
  collectors: 'CL',
  network: 'W',
  storage: 'B',
  outputs: 'O',
  stages: 'I',
  sync: 'Y',
  laws: 'T',
  replication: 'P',
};

/** The letters of a line's name: `CL` for `CL3`. */
export const seriesOf = (line: string): string => line.replace(/\d+$/, '');

const root = new URL('../../../', import.meta.url);

/** The line names of a series (`A3`, `A4`, …), from all pages of `spec/protocol/`. */
export function specLines(series: string): string[] {
  const letter = seriesLetters[series];
  if (letter === undefined) throw new Error(`The specification has no series named ${series}`);
  return projectFiles('spec/protocol/*.md')
    .flatMap((page) => [
      ...readFileSync(new URL(page, root), 'utf8').matchAll(/^- \*\*([A-Z]+\d+)\*\*/gm),
    ])
    .map(([, line]) => line!)
    .filter((line) => seriesOf(line) === letter);
}

/**
 * Call once at the top of a test file. After its tests, every line of the series must have been reached.
 * List the lines that this file cannot reach in `elsewhere`, each with a reason.
 */
export function reachEveryLine(
  series: string,
  elsewhere: Readonly<Record<string, string>> = {},
): void {
  const reached = new Set<string>();
  beforeAll(() => observeMarks((line) => reached.add(line)));
  afterAll(() => {
    observeMarks(null);
    const missing = specLines(series).filter((line) => !reached.has(line) && !(line in elsewhere));
    expect(missing, `lines of the series ${series} that no test reached`).toEqual([]);
  });
}
