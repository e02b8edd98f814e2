/**
 * Prints the slow test files that a run of CI includes, and `package` if it tests the packages: `node .ci/select.ts`.
 *
 * Those are the files that decide safety or open stored data, those whose code has changed since the *base*
 * commit, and a rotating share of the others. `CI_BASE` names the base. The default is the commit at which the branch left
 * its upstream, or else the one before the last change to code.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';

/** Patterns of paths, without the ending of a test's name. */
export const always: readonly string[] = [
  // Consensus, lanes, the ledger and proofs.
  'test/{simulation,protocol,model,spec}/**/*',
  // Votes and rows survive crashes.
  'test/node/validator/runtime/{crash-points,restart}',
  'test/node/validator/storage/power-failure',
  // Programs stay in their sandbox, and a transaction is atomic.
  'test/node/sandbox/executor/hostile-programs',
  'test/node/authoring/{runtime,signed-requests}',
  // A write is applied once, whatever a node claims.
  'test/integration/tables/{table-ids,table-orders,request-client,certificate-lanes}',
  'test/integration/jobs/lying-node',
  'test/node/client/accounts/fate',
  // A scan is applied once, also after a crash.
  'test/integration/tables/scan-kills',
  // The verifier, and what it may contain.
  'test/node/verifier/matrix',
  'test/repository/boundaries',
  // The stored data of every release.
  'test/compatibility/{stored,release}-*',
  'test/node/engines/sql/pinned-plans',
  'test/node/verifier/python-stored',
];

/** More code of the tests in a folder and below, besides the folder's counterpart among the sources. */
const subjects: Readonly<Record<string, string>> = {
  'test/integration/browser': '{pages,node/sandbox/browser}/**',
  'test/integration/extras': '{node/{extras,client/machines,cli/machine},protocol/machine}/**',
  'test/integration/jobs':
    '{node/{client/{jobs,engines},cli/job,validator/runtime/lanes},protocol/job}/**',
  'test/integration/operating': 'node/{validator/{operator,network},cli/node,cli/network}/**',
  'test/integration/python': 'python/**',
  'test/integration/tables':
    '{node/{{client,validator}/tables,client/deploy,cli/table,mirror},protocol/table}/**',
  'test/node/authoring': 'programs/{runtime/javascript,templates}/**',
  'test/node/definition': '{programs/runtime/javascript,node/client/{typed,deploy}}/**',
  'test/node/engines/python': 'programs/runtime/python/**',
  'test/node/engines/sql': '{node/engines,programs/runtime}/sql/**',
  'test/node/engines/wasi': 'programs/runtime/wasi/**',
  'test/node/validator/interfaces': 'node/validator/{storage,network}/**',
  'test/repository': '{packaging/**,package.json,package-lock.json}',
};

/** The number of commits that change code chooses one of this many shares. */
export const turnCount = 20;

export const slowTests = (): string[] =>
  globSync('test/**/*.{whole,apart}.test.ts', { exclude: ['**/node_modules'] }).sort();

const stemOf = (test: string): string => test.replace(/\.\w+\.test\.ts$/, '');

export const isAlways = (test: string, patterns: readonly string[] = always): boolean =>
  patterns.some((pattern) => matchesGlob(stemOf(test), pattern));

/** A test's code is the test, the files that it imports, the pages that it names, and the folder that it tests. */
function hasChanged(test: string, changed: readonly string[]): boolean {
  const folder = dirname(test);
  const text = readFileSync(test, 'utf8');
  const imports = Array.from(text.matchAll(/from '(\.[^']+)'/g), ([, path]) => join(folder, path!));
  const patterns = Object.entries(subjects)
    .flatMap(([start, pattern]) => (test.startsWith(`${start}/`) ? pattern : []))
    .concat(`${folder.slice('test/'.length)}/**`);
  return changed.some(
    (file) =>
      file === test ||
      imports.includes(file) ||
      patterns.some((pattern) => matchesGlob(file, pattern)) ||
      (file.endsWith('.md') && text.includes(file.replace(/^docs\//, ''))),
  );
}

export function selectTests(changed: readonly string[], turn: number): string[] {
  const others = slowTests().filter((test) => !isAlways(test));
  const isChosen = (test: string): boolean =>
    others.indexOf(test) % turnCount === turn % turnCount || hasChanged(test, changed);
  return slowTests().filter((test) => isAlways(test) || isChosen(test));
}

/** Any source file can break the installed packages, so their turn comes more often. */
export function selectsPackages(changed: readonly string[], turn: number): boolean {
  const code = '{{.ci,packaging,programs,python}/**,node/*,package.json,package-lock.json}';
  return turn % 4 === 0 || changed.some((file) => matchesGlob(file, code));
}

const git = (...words: string[]): string => execFileSync('git', words, { encoding: 'utf8' }).trim();
const code = ['--', '.', ':!*.md'];

function defaultBase(): string {
  const upstream = git('for-each-ref', '--points-at=HEAD', '--format=%(upstream)', 'refs/heads');
  const [branch = ''] = upstream.split('\n');
  const fork = branch === '' ? null : git('merge-base', 'HEAD', branch);
  if (fork !== null && fork !== git('rev-parse', 'HEAD')) return fork;
  return `${git('rev-list', '-1', 'HEAD', ...code)}^`;
}

if (import.meta.main) {
  // After a first push or a forced one, the workflow names a commit that the clone lacks.
  const { CI_BASE = '' } = process.env;
  const base = spawnSync('git', ['cat-file', '-e', CI_BASE]).status === 0 ? CI_BASE : defaultBase();
  const changed = git('diff', '--name-only', '--no-renames', base).split('\n');
  const turn = Number(git('rev-list', '--count', 'HEAD', ...code));
  const selected = selectTests(changed, turn);
  console.error(
    `${selected.length} of ${slowTests().length} slow files, for the changes since ${base}`,
  );
  console.log([...selected, ...(selectsPackages(changed, turn) ? ['package'] : [])].join('\n'));
}
