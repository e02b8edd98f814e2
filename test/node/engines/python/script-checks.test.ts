// Goal: the warning about scripts ignores rounding errors and data, and a web page gets a typed error.
// Method: compare outputs that differ in known ways, and prepare a script with the host of web pages.
import fc from 'fast-check';
import { zipSync } from 'fflate';
import { expect, test } from 'vitest';
import { invocationOf } from '../../../../node/client/engines/exec/library.ts';
import { missingDependencies } from '../../../../node/client/engines/python/dependencies.ts';
import { scriptWork } from '../../../../node/client/engines/python/work.ts';
import { openHost } from '../../../../node/client/jobs/page-host.ts';
import { parseTime } from '../../../../node/engines/wasi/clock.ts';
import { firstDifference, statisticIn } from '../../../../node/verifier/python/cut-check.ts';
import { problemsOf } from '../../../../node/verifier/python/input-check.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

test('short outputs differ exactly if their text does', () => {
  const output = fc.string({ unit: fc.constantFrom(...'12.-a\n'), maxLength: 8 });
  const property = fc.property(
    output,
    output,
    (a, b) => (firstDifference(a, b) === null) === (a === b),
  );
  fc.assert(property, { seed: 1, numRuns: 500 });
});

test('ignores rounding errors of floats, but no difference of integers', () => {
  expect(firstDifference('{"a":0.3}', '{"a":0.30000000000000004}')).toBeNull();
  expect(firstDifference('{"a":0.3}', '{"a":0.31}')).toEqual(['{"a":0.3}', '{"a":0.31}']);
  expect(firstDifference('1000000000000', '1000000000001')).not.toBeNull();
});

test('finds the label of a statistic, unless the input has that word', () => {
  expect(statisticIn('{"minutes":1,"max_delay":2}', 'delay')).toBe('max');
  expect(statisticIn('{"minutes":1,"max":2}', 'Max and Moritz')).toBeNull();
});

test.each([
  [{}, 'Python scripts need Node'],
  [{ env: { TZ: 'UTC' }, time: new Date(0) }, 'Python scripts need Node'],
  [{ env: { TZ: 'America/New_York' } }, 'always UTC'],
  [{ env: { ANWANSI_TIME: '1' } }, 'reserved'],
  [{ time: new Date(Number.NaN) }, 'not a date'],
])('a web page with the options %j is told: %s', async (options, message) => {
  const events = { signal: new AbortController().signal, emit: () => undefined };
  const context = { ...events, host: openHost(events), option: String, openTable: Promise.reject };
  const request = { ...invocationOf(options), script: utf8('print(1)'), with: [] };
  await expect(scriptWork(request, context)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining(message),
  });
});

test.each([
  ['\ufeffa,b\n1,2\n', 'utf8', 'byte-order mark', 'sys.stdin.reconfigure(encoding="utf-8-sig")'],
  ['a,b\r\nZürich,2\r\n', 'latin1', 'not UTF-8', 'sys.stdin.reconfigure(encoding="cp1252")'],
  ['a;b\n1,5;2\n', 'utf8', 'semicolons', 'delimiter=";"'],
  ['a\tb\n1\t2\n', 'utf8', 'tabs', 'dialect="excel-tab"'],
  ['Report,\n\na,b\n1,2\n', 'utf8', 'title', 'next(sys.stdin)'],
] as const)(
  'warns about the input %j unless the script handles it',
  (text, encoding, cause, fix) => {
    const reader = 'csv.DictReader(sys.stdin)\n';
    const start = Buffer.from(text, encoding);
    expect(problemsOf(reader, start)).toEqual([expect.stringContaining(cause)]);
    expect(problemsOf(reader + fix, start)).toEqual([]);
  },
);

test.each(['', 'a\n1\n', ',b\n0,2\n1,3\n', 'a,b\n"x;\ny",2\n', 'a,b\n1,\xc3', '\xff\0'])(
  'does not warn about the input %j',
  (text) => expect(problemsOf('csv.reader', Buffer.from(text, 'latin1'))).toEqual([]),
);

test('reads a time as UTC unless it has an offset, and refuses an impossible one', () => {
  for (const text of ['1970-01-02', '1970-01-02 00:00', '1970-01-02T01:00:00.5+01:00'])
    expect(parseTime(text), text).toBe(86_400);
  for (const text of ['', '03/15/24', '2024-02-30', '2024-13-01', '1969-12-31', '2200-01-01'])
    expect(parseTime(text), text).toBeNull();
});

test('names the dependencies of a PEP 723 header that were not added', async () => {
  const source = `# /// script
# dependencies = [
#   "rich[jupyter]>=13",  # don't use "plain"
#   'Python.DateUtil', "six",
#   "tomli; python_version < '3.11'",
# ]
# other = ["a"]
# ///`;
  const bytes = zipSync({ 'python_dateutil-2.9.dist-info/METADATA': utf8('') });
  const added = ['a.whl', 'six.py'].map((name) => ({ name, bytes }));
  expect(await missingDependencies(source, [])).toEqual(['rich', 'Python.DateUtil', 'six']);
  expect(await missingDependencies(source, added)).toEqual(['rich']);
  expect(await missingDependencies(source.replace('script', 'notes'), [])).toEqual([]);
});
