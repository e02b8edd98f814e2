// Goal: the specification and the code name the same rules. Each numbered line in spec/protocol/ is
// marked somewhere in protocol/ or node/, and each mark refers to an existing line. Labels are unique.
// Method: compare the two sets. Synthetic pages and sources show that each difference is reported.
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { projectFiles } from '../support/project-files.ts';
import { seriesLetters, seriesOf, specLines } from '../support/spec/lines.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The series of the lines that each page may define, separated by spaces. */
const letters: Readonly<Record<string, string>> = {
  ...seriesLetters,
  account: 'Q F U',
  attestations: 'O',
  epochs: 'G F',
  execution: 'X F',
  halt: 'Y',
  job: 'J F',
  lanes: 'H A F',
  ledger: 'L F',
  legacy: 'A F J L N Q R S U V',
  machine: 'U F',
  motions: 'G',
  orders: 'Z',
  statements: 'Z',
  trie: 'Z',
  transactions: 'Z',
  'peer-limits': '',
  'private-fields': '',
  receipt: 'V F',
  sampling: 'S F',
  time: 'L R V',
  upgrades: 'F',
  weights: 'F',
};

type Texts = ReadonlyMap<string, string>;

/** Lists the mismatches between pages (keyed by name, such as `codec`) and sources (keyed by path). */
function differences(pages: Texts, code: Texts): string[] {
  const faults: string[] = [];
  const defined = new Map<string, string>();
  for (const [page, text] of pages) {
    if (!(page in letters)) faults.push(`page ${page} has no letter`);
    for (const [, line = ''] of text.matchAll(/^- \*\*([A-Z]+\d+)\*\*/gm)) {
      if (!letters[page]?.split(' ').includes(seriesOf(line)))
        faults.push(`${page} defines ${line}, a line of another page`);
      if (defined.has(line)) faults.push(`${line} is defined twice`);
      defined.set(line, page);
    }
  }
  const marked = new Set<string>();
  for (const [path, text] of code) {
    for (const line of new Set(marksIn(text))) {
      marked.add(line);
      if (!defined.has(line)) faults.push(`${path} marks ${line}, which no page defines`);
    }
  }
  for (const [line, page] of defined)
    if (!marked.has(line)) faults.push(`${page} defines ${line}, which nothing marks`);
  return faults;
}

/** The line names in a source file, whether in `mark('X1')` or passed to a function that marks them. */
function marksIn(text: string): string[] {
  const code = text.replace(/\/\*[\s\S]*?\*\/|(?<=^|\s)\/\/.*/g, '');
  return [...code.matchAll(/'([A-Z]{1,2}\d+)'/g)].map(([, line]) => line!);
}

const read = (pattern: string): Texts =>
  new Map(projectFiles(pattern).map((path) => [path, readFileSync(join(root, path), 'utf8')]));

const pages = new Map(
  [...read('spec/protocol/*.md')].map(([path, text]) => [basename(path, '.md'), text]),
);

test('every spec line is marked in the code, and every mark refers to a spec line', () => {
  expect(differences(pages, read('{protocol,node}/**/*.ts'))).toEqual([]);
});

test('a series has its lines from all pages, and an unknown series is an error', () => {
  expect(specLines('four')).toEqual(expect.arrayContaining(['F1', 'F6', 'F24']));
  expect(specLines('ledger')).not.toContain('F24');
  expect(() => specLines('poetry')).toThrow('poetry');
});

/** The ways to introduce a label: a page's title, a rule, a voting rule, a table's row and a theorem. */
const definitions = [
  /^#+ ([A-Z]+\d+)[:.]/gm,
  /^ *[-*] \*\*([A-Z]+\d+)\b/gm,
  /^ *[-*] ([A-Z]+\d+):/gm,
  /^\| \**([A-Z]+\d+)\** \|/gm,
  /^\*\*((?:Theorem|Lemma) \d+)/gm,
];

/** The labels that pages define, or that name an invariant of the simulator, more than once. */
function sharedLabels(texts: Iterable<string>, simulator: Iterable<string>): string[] {
  const defined = [...texts].flatMap((text) =>
    definitions.flatMap((pattern) => [...text.matchAll(pattern)].map(([, label]) => label!)),
  );
  // Several checks may report the same invariant.
  const invariants = new Set([...simulator].join('\n').match(/(?<=['`])[A-Z]+\d+ [a-z]+/g));
  const labels = [...defined, ...[...invariants].map((name) => name.split(' ')[0]!)];
  return labels.filter((label, at) => labels.indexOf(label) !== at);
}

test('no two things share a label', () => {
  const texts = [...read('{spec,docs}/**/*.md').values()];
  const simulator = [...read('test/simulation/*.ts').values()];
  expect(sharedLabels(texts, simulator)).toEqual([]);

  const planted = ['- **D1** A.', '# A1: B', '* I1: C.', '| VR2 | D |', '**Theorem 5.** E.'];
  const plantedChecks = ["violate('I2 validity')", "violate('SIM1 poetry')"];
  expect(sharedLabels([...texts, ...planted], [...simulator, ...plantedChecks])).toEqual([
    ...['D1', 'A1', 'I1', 'VR2', 'Theorem 5'],
    ...['I2', 'SIM1'],
  ]);
});

/**
 * The files that a page names but that do not exist relative to the root, spec/, spec/vectors/ or the
 * page's folder.
 */
function strangers(folder: string, text: string): string[] {
  const named = text.matchAll(/(?<![\w*./-])[\w./-]*\w\.(?:md|m?[jt]s|json|py|txt)\b/g);
  return [...named]
    .map(([path]) => path)
    .filter(
      (path) =>
        !['', 'spec', 'spec/vectors', folder].some((from) => existsSync(join(root, from, path))),
    );
}

test('every file that the specification names exists in the repository', () => {
  for (const [path, text] of read('spec/**/*.md'))
    expect(strangers(dirname(path), text), path).toEqual([]);
  expect(strangers('spec/protocol', 'See codec.md, `test/spec/spec.test.ts`, poetry.md.')).toEqual([
    'poetry.md',
  ]);
});

test('each kind of difference is reported', () => {
  const page = (text: string) => new Map([['codec', text]]);
  const code = (text: string) => new Map([['codec/codec.ts', text]]);
  const both = '- **E1** Short.\n- **E2** Long.\n';
  expect(differences(page(both), code("mark('E1'); refuse('E2');"))).toEqual([]);
  expect(differences(page(both), code("mark('E1'); // mark('E2')"))).toEqual([
    'codec defines E2, which nothing marks',
  ]);
  expect(differences(page('- **E1** Short.\n'), code("mark('E1'); mark('E9');"))).toEqual([
    'codec/codec.ts marks E9, which no page defines',
  ]);
  expect(differences(page('- **E1** A.\n- **E1** B.\n'), code("mark('E1')"))).toEqual([
    'E1 is defined twice',
  ]);
  expect(differences(page('- **K1** A.\n'), code("mark('K1')"))).toEqual([
    'codec defines K1, a line of another page',
  ]);
  expect(differences(new Map([['poetry', '']]), new Map())).toEqual(['page poetry has no letter']);
});
