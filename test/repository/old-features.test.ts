// Goal: clients and commands know only the live rules, so they never ask for a feature that all of those have.
// Method: search their sources for the names of such features wherever they can get features. Twins must fail.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { featuresOf, oldestLiveRules } from '../../protocol/versions.ts';
import { projectFiles } from '../support/project-files.ts';

const root = join(import.meta.dirname, '../..');
const oldFeatures = Object.entries(featuresOf(oldestLiveRules))
  .filter(([, isPresent]) => isPresent)
  .map(([name]) => name);

/** The queries that remain, because stored data of old rules must still open. */
const allowed: Readonly<Record<string, readonly string[]>> = {
  // The bill of an old job.
  'node/cli/job/print-fuel.ts': ['limitMotions'],
  // A saved simulation continues under its own rules.
  'node/extras/simulate/snapshot.ts': ['tables'],
  'node/extras/simulate/tables.ts': ['trieTables'],
};

/** A call that returns features, or a ledger's field. */
const source = String.raw`(?:\bfeaturesOf\w*\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)|\brules\.features\b)`;
const queries = new RegExp(String.raw`(?:\{([^{}]*)\} =\s+[\w.]*?)?${source}(?:\.(\w+))?`, 'g');

/** The old features that a text asks for. Features that it passes on unread count as `all`. */
function oldQueries(text: string): string[] {
  return [...text.matchAll(queries)].flatMap(([, fields, field]) => {
    const names = field === undefined ? fields?.match(/\w+/g) : [field];
    return names?.filter((name) => oldFeatures.includes(name)) ?? ['all'];
  });
}

test('clients and commands ask for no feature of the oldest live rules', () => {
  const paths = projectFiles(
    'node/{client,cli,api-schema,authoring,program,extras,mirror,embedded,job-host}/**/*.ts',
    'pages/**/*.{ts,tsx}',
  );
  const found = paths
    .map((path) => [path, oldQueries(readFileSync(join(root, path), 'utf8'))] as const)
    .filter(([, names]) => names.length > 0);
  expect(Object.fromEntries(found)).toEqual(allowed);
});

test.each([
  ['featuresOf(rules).orders', ['orders']],
  ['featuresOf((await node.status({ signal })).rules).tables', ['tables']],
  ['const { tiers, schedule } = featuresOf(rules);', ['tiers']],
  ['ledger.rules.features.machines', ['machines']],
  ['knowsAdversary(featuresOf(rules), adversary)', ['all']],
  ['featuresOf(rules).schedule', []],
])('the twin `%s` asks for %j', (text, names) => {
  expect(oldQueries(text)).toEqual(names);
});
