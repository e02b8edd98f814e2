/** Summarizes a JSON report of vitest: `report.mjs count|slowest|failures|skipped FILE`. */
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';

const [view, path] = process.argv.slice(2);
const { numPassedTests, testResults } = JSON.parse(readFileSync(path, 'utf8'));
const nameOf = (file) => relative('.', file.name);
const secondsOf = (file) => (file.endTime - file.startTime) / 1_000;

// A file that cannot be loaded, or whose hook fails, has no failed test. It counts as one failure.
const failures = testResults.flatMap((file) => {
  const tests = file.assertionResults.filter(({ status }) => status === 'failed');
  if (tests.length === 0 && file.status === 'failed') return [`${nameOf(file)}\n${file.message}`];
  return tests.map(({ title, failureMessages }) => `${nameOf(file)}: ${title}\n${failureMessages}`);
});

const skipped = testResults.flatMap((file) =>
  file.assertionResults
    .filter(({ status }) => status !== 'passed' && status !== 'failed')
    .map(({ title }) => `SKIPPED ${nameOf(file)}: ${title}`),
);

const views = {
  count: () => [`${numPassedTests} ${failures.length}`],
  failures: () => failures.map((text) => `FAILED ${text.slice(0, 600)}`),
  skipped: () => skipped,
  slowest: () => [
    'The slowest files:',
    ...testResults
      .toSorted((a, b) => secondsOf(b) - secondsOf(a))
      .slice(0, 30)
      .map((file) => `${secondsOf(file).toFixed(1).padStart(8)} s  ${nameOf(file)}`),
  ],
};
for (const line of views[view]()) console.log(line);
if (view === 'skipped' && skipped.length > 0) process.exitCode = 1;
