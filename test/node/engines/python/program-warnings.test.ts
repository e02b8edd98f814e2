// Goal: a Python program that reads the 1970 clock, or uses the C library of engine 1, gets a warning.
// Method: single lines in a wheel, with similar lines that must not get one.
import { zipSync } from 'fflate';
import { expect, test } from 'vitest';
import { programWarnings } from '../../../../node/engines/python/program-warnings.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

const warningsOf = (line: string, engine: 1 | 2) =>
  programWarnings([{ name: 'a.whl', bytes: zipSync({ 'a/b.py': utf8(`pass\n${line}`) }) }], engine);

test.each([
  ['dt.now(UTC)', '# dt.now(UTC)'],
  ['field(default_factory=date.today)', 'today = parameters["today"]'],
  ['time.time() - 30 * 86400', 'datetime.time(9) < start.time()'],
  ['from time import sleep, time', 'from time import sleep, strptime'],
  ['time.localtime().tm_year', 'time.localtime(seconds).tm_year'],
  ['time.strftime("%d, %Y")', 'time.strftime("%Y", moment) + day.strftime("%Y")'],
  [`"select date('now')"`, `word == 'now'`],
])('%s reads the clock, and %s does not', async (reading, other) => {
  expect(await warningsOf(reading, 2)).toEqual([expect.stringMatching(/a\/b.py:2.*1970/)]);
  expect(await warningsOf(other, 2)).toEqual([]);
});

test.each(['day.strftime(form)', 'f"{day:%l}"', 'setlocale(LC_ALL, name)', 'environ["TZ"] = zone'])(
  '%s gets a warning only in engine 1',
  async (line) => {
    expect(await warningsOf(line, 1)).toEqual([expect.stringContaining('version 1')]);
    expect(await warningsOf(line, 2)).toEqual([]);
  },
);
