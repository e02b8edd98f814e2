// Goal: the source tree keeps its structure: layers, unique names, files of readable size.
// Method: read every source file once as text. The layers come from docs/architecture.md.
// Each check also has a twin: a synthetic file that breaks it.
import { readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path/posix';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { projectFiles, requirePaths } from '../support/project-files.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

const architecture = readFileSync(join(root, 'docs/architecture.md'), 'utf8');
const layersSection = /^## Layers\n([\s\S]*?)^## /m.exec(architecture)![1]!;

/** The paths that a text quotes, with `a/{b,c}/` expanded to `a/b/` and `a/c/`. */
function quotedPaths(text: string): string[] {
  return [...text.matchAll(/`([^`{]*)(?:\{(.*?)\})?([^`]*)`/g)].flatMap(
    ([, before, names = '', after]) => names.split(',').map((name) => `${before}${name}${after}`),
  );
}

/** The rows of the table, from the highest layer to the lowest. */
const rows = [...layersSection.matchAll(/^\| (`[^|]*)\|/gm)].map(([, paths]) =>
  quotedPaths(paths!),
);
/** The folders whose files must have a row. */
const layered = /^(protocol|node|contracts-sim|pages)\//;
/** It is not in the package, and uses development dependencies and the simulator of the tests. */
const isSimulation = (path: string): boolean => path.startsWith('contracts-sim/simulation/');

function matches(pattern: string, path: string): boolean {
  return pattern.endsWith('/') ? path.startsWith(pattern) : path === pattern;
}

const longestFirst = rows
  .flatMap((paths, row) => paths.map((pattern) => ({ pattern, row })))
  .sort((a, b) => b.pattern.length - a.pattern.length);

/** The longest matching path and the index of its row, which is -1 if there is none. */
function layerOf(path: string): { pattern: string; row: number } {
  return longestFirst.find(({ pattern }) => matches(pattern, path)) ?? { pattern: '', row: -1 };
}

/** The external packages that each folder of protocol/ may import. Other folders may import none. */
const protocolPackages: Readonly<Record<string, RegExp>> = {
  attest: /^@noble\//,
  codec: /^cborg$/,
  crypto: /^@noble\//,
};

/** Packages that only one part of node/ may import. */
const packagePlaces: readonly (readonly [packages: RegExp, place: string])[] = [
  [/^@chainsafe\/hashtree$/, 'node/validator/runtime/hashes.ts'],
  [/^(libp2p|@libp2p\/.*|@chainsafe\/.*|@multiformats\/.*)$/, 'node/validator/network/'],
  [
    /^#job-host$/,
    'node/(client/jobs/library|client/verify|client/tables/tables|client/tables/read/statements|client/attest/attestation|mirror/stored-tries).ts',
  ],
  [/^#python-tools$/, 'node/client/verify.ts'],
  [/^classic-level$/, 'node/validator/storage/'],
  [/^(idb|ignore|ws|node-diff3)$/, 'node/extras/collections/'],
  [/^commander$/, 'node/cli/'],
  [/^(aws4fetch|@aws-sdk\/.*)$/, 'node/object-store/'],
  [/^fast-xml-parser$/, 'node/(object-store|engines/reader/workbook)/'],
  [/^@nats-io\//, 'node/validator/fleet/'],
  [/^merkletreejs$/, 'node/base/merkle-tree.ts'],
  [/^@hono\/zod-openapi$/, 'node/(validator/api|api-schema)/'],
  [/^(hono|@hono\/.*)$|^hono\//, 'node/validator/api/'],
  [/^@prometheus-io\/client$/, 'node/(validator/api/|mirror/metrics.ts)'],
  [/^eventsource-parser/, 'node/client/'],
  [/^(smol-toml|pino)$/, 'node/validator/operator/'],
  [/^env-paths$/, 'node/base/(paths.ts|cache/)'],
];

/** Constructs that are banned in protocol/, and what to use instead. */
const bans: readonly (readonly [word: RegExp, instead: string])[] = [
  [/\b(async|await|Promise)\b/, 'an effect, and an input with its answer'],
  [/\b(Date|performance)\b/, 'a time that comes in an input'],
  [/\bMath\.(?!(?:floor|min|max|abs)\b)\w+/, 'integers; randomness comes from crypto/stream.ts'],
  [/\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b/, 'an effect that asks to be woken'],
  [/\bconsole\b/, 'a value that says it; the node logs'],
  [/\b(process|globalThis|require|fetch)\b/, 'an input'],
  [/\bBuffer\b/, 'Uint8Array'],
  [/\b(localeCompare|toLocale\w+|Intl)\b/, 'compareBytes or <'],
  [/(?<![\w.])\d[\d_]*\.\d|(?<![\w.])\d[\d_]*[eE]-?\d|\bparseFloat\b|\btoFixed\b/, 'Ratio, bigint'],
];

/** Files that classify or trim a message that has no suitable field, and the source of that message. */
const messageReaders: Readonly<Record<string, string>> = {
  'node/cli/frame/frame.ts': 'commander',
  'node/validator/network/peers/dial-peers.ts':
    'libp2p, which keeps only the message of a failed handshake',
  'node/validator/network/network.ts': 'libp2p',
  'node/validator/operator/config.ts': 'smol-toml',
  'node/validator/storage/error.ts': 'LevelDB',
  'pages/browser-text.ts': 'the commands, whose warnings include advice about flags',
};

/** Searching, rewriting or comparing the `message` or `hint` of an error. */
const messageReading = [
  /\b(message|hint)[?!]?\.(startsWith|endsWith|includes|indexOf|search|match|replace|split)\w*\(/,
  /\.(test|exec)\([^()]*\b(message|hint)\)/,
  /\.(message|hint) [=!]== '[^']/,
];

/**
 * Tables and file formats have versions too. A version counts as that of the rules if its name or its owner
 * says so, or if it is compared with a number from 2 to 9.
 */
const rulesCompared =
  /\b(?:(?:rules|rulesVersion|(?:rules|genesis|header|ledger)\.version) (?:[=!]==|[<>]=?) \d|(?:version|rules) (?:[=!]==|[<>]=?) (?:[2-9]|(?:default|machine)Rules)\b)/;

const lineCountMax = 700;

/** The specifier of each import, re-export, dynamic import and `new URL('./…')`. */
function importsOf(text: string): string[] {
  const code = text.replace(comments, '');
  const found = code.matchAll(/(?:\bfrom\s+|\bimport\s+|\bimport\(\s*|\bnew URL\(\s*)'([^'\n]+)'/g);
  return [...found].map(([, specifier]) => specifier!);
}

const comments = /\/\*[\s\S]*?\*\/|(?<=^|[\s;{}(,])\/\/[^\n]*/g;

/** The code without comments and strings. Expressions inside template literals are kept. */
function codeOf(text: string): string {
  return text.replace(
    /\/\*[\s\S]*?\*\/|\/\/[^\n]*|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`(?:\\.|[^`\\])*`/g,
    (piece) => {
      if (piece.startsWith('/')) return '';
      const holes = piece.startsWith('`') ? piece.matchAll(/\$\{([^}]*)\}/g) : [];
      return ` ${[...holes].map(([, hole]) => hole).join(' ')} `;
    },
  );
}

/** The files that a file imports by relative paths. */
function importedFiles(path: string, text: string): string[] {
  return importsOf(text)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => normalize(join(dirname(path), specifier)));
}

type Rule = (path: string, text: string) => readonly string[];

const rules = {
  'every source file has a row in the layers': (path) =>
    layered.test(path) && layerOf(path).row < 0 ? ['add it to docs/architecture.md'] : [],
  'imports point down': (path, text) =>
    // A URL locates a file, such as a program or a page, without importing it.
    importedFiles(path, text.replaceAll('new URL(', ''))
      // Build products have no row.
      .filter((target) => !/^dist\/|\.wasm$/.test(target))
      .filter((target) => !(isSimulation(path) && target.startsWith('test/')))
      .filter((target) => layerOf(target).row < layerOf(path).row)
      .map((target) => `imports ${target}`),
  'folders in the same row do not import each other': (path, text) => {
    const own = layerOf(path);
    return importedFiles(path, text).filter((target) => {
      const { pattern, row } = layerOf(target);
      return row === own.row && pattern !== own.pattern && pattern.endsWith('/');
    });
  },
  'packages stay in their places': (path, text) =>
    importsOf(text).flatMap((specifier) => {
      if (specifier.startsWith('.') || isSimulation(path)) return [];
      const fault = `imports ${specifier}`;
      if (path.startsWith('protocol/'))
        return protocolPackages[path.split('/')[1]!]?.test(specifier) ? [] : [fault];
      if (path.startsWith('contracts-sim/')) return [fault];
      if (!path.startsWith('node/')) return [];
      const place = packagePlaces.find(([packages]) => packages.test(specifier))?.[1];
      return place === undefined || path.search(place) === 0
        ? []
        : [`${fault}: only ${place} does`];
    }),
  'protocol/ is pure, synchronous and whole-numbered': (path, text) => {
    if (!/^(protocol|contracts-sim)\//.test(path) || isSimulation(path)) return [];
    const code = codeOf(text);
    return bans.flatMap(([word, instead]) => {
      const found = word.exec(code);
      return found === null ? [] : [`${found[0].trim()}: use ${instead}`];
    });
  },
  'processes and workers share no memory': (path, text) => {
    if (!/^(node|pages)\//.test(path)) return [];
    const memory = /\b(SharedArrayBuffer|Atomics|SharedWorker|shared: true)\b/.exec(codeOf(text));
    // Only the trie has threads, and the rule above holds for them too.
    const hasThreads = /^node\/validator\/tables\/trie\/store\/kernel-(threads|worker)\.ts$/.test(
      path,
    );
    const threads = importsOf(text).filter(
      (name) => !hasThreads && /^(node:)?worker_threads$/.test(name),
    );
    return [...(memory?.slice(0, 1) ?? []), ...threads].map((word) => `${word}: send a message`);
  },
  'no code reads the message of an error': (path, text) => {
    if (!/^(protocol|node|pages)\//.test(path) || path in messageReaders) return [];
    // Joining lines is only layout.
    const code = text.replace(comments, '').replaceAll(".replaceAll('\\n', ' ')", '');
    return messageReading.flatMap((pattern) => {
      const found = pattern.exec(code);
      return found === null ? [] : [`${found[0]}: give the error a field`];
    });
  },
  // The builder and Vitest need a table's definition and a configuration as default exports.
  'nothing is exported by default': (_path, text) =>
    /^export (default\b(?! (defineTable|defineConfig|transfersWith|bondLedger|cashbook)\()|\{[^}]*\bas default\b)/m.test(
      text,
    )
      ? ['exports by default']
      : [],
  'a file has at most 700 lines': (_path, text) => {
    const count = text.trimEnd().split('\n').length;
    return count > lineCountMax ? [`has ${count} lines: find its joint`] : [];
  },
  'a file begins with a comment that says what it is': (path, text) =>
    layered.test(path) && !/^(#!.*\n)?\/\*\*\s/.test(text) ? ['has no opening comment'] : [],
  'a test file says its goal and its method': (path, text) => {
    if (!/^test\/.*\.test\.ts$/.test(path)) return [];
    const head = text.split('\n').findIndex((line) => !line.startsWith('//'));
    const said = text.split('\n').slice(0, Math.max(head, 0));
    return ['Goal', 'Method'].filter(
      (word) => !said.some((line) => line.startsWith(`// ${word}: `)),
    );
  },
  'a test that replaces a module or the clock has a process of its own': (path, text) =>
    /(?<!\.apart|\.long)\.test\.ts$/.test(path) && /\bvi\.(mock|useFakeTimers)\b/.test(codeOf(text))
      ? ['name it *.apart.test.ts']
      : [],
  'the network judges peers by a clock that leaves out its own pauses': (path, text) => {
    // These use real time only for what expires, or works in a peer's favor.
    const realTime =
      /\/(address-book|ban-and-repair|dial-peers|expiring-peer-list|gossip[^/]*|pacer|requests|discovery)\.ts$/;
    if (!/^node\/validator\/(network\/|tables\/(ask-holders|page-store\/fetch)\.ts)/.test(path))
      return [];
    const found = /\bAbortSignal\.timeout\b|\bdeadline\(|\bperformance\.now\b/g;
    return (codeOf(text).match(found) ?? [])
      .filter((call) => call !== 'performance.now' || !realTime.test(path))
      .map((call) => `${call}: use node/base/awake.ts`);
  },
  'only the table of versions compares a version of the rules with a number': (path, text) => {
    if (!/^(protocol|node|pages)\//.test(path) || path === 'protocol/versions.ts') return [];
    return rulesCompared.exec(codeOf(text))?.slice(0, 1) ?? [];
  },
  'no test is passed over without a reason beside it': (path, text) => {
    if (!path.startsWith('test/')) return [];
    const lines = text.split('\n');
    return lines.flatMap((line, index) => {
      const found = /\b(?:test|it|describe)(?:\.\w+)*\.(only|skip|skipIf|runIf|todo|fails)\b/.exec(
        line.replace(/'[^']*'/g, ''),
      );
      if (found === null) return [];
      if (line.includes('.runIf(isLong)')) return [];
      const reason = [line, lines[index - 1] ?? ''].some((one) => /\/\/ \w/.test(one));
      return found[1] === 'only' || !reason ? [`line ${index + 1}: ${found[0]}`] : [];
    });
  },
  'a check of the project lists its files with projectFiles': (path, text) =>
    /^test\/(manual|repository|spec)\/[\w-]+\.test\.ts$/.test(path)
      ? (/\b(globSync|readdirSync)\(/.exec(codeOf(text))?.slice(0, 1) ?? [])
      : [],
  'nothing is left for later, and no machine is named': (_path, text) => {
    const found = /\b(TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b|(?<![\w.])\/work\/\w|\/tmp\/bri[e]f/.exec(
      text,
    );
    return found === null ? [] : [found[0]];
  },
} satisfies Record<string, Rule>;

const sources = projectFiles(
  '{protocol,node,contracts-sim,pages,test,bench,programs}/**/*.{ts,mts,js,mjs,tsx}',
).filter((path) => !/^programs\/.+\/source\//.test(path));

const texts = new Map(sources.map((path) => [path, readFileSync(join(root, path), 'utf8')]));

/** For each rule, a file that breaks it. */
const twins: Readonly<Record<keyof typeof rules, readonly [path: string, text: string]>> = {
  'every source file has a row in the layers': ['node/poetry/a.ts', ''],
  'imports point down': ['node/verifier/a.ts', "from '../client/index.ts'"],
  'folders in the same row do not import each other': [
    'node/client/a.ts',
    "from '../validator/a.ts'",
  ],
  'packages stay in their places': ['protocol/crypto/a.ts', "from 'node:crypto'"],
  'protocol/ is pure, synchronous and whole-numbered': ['protocol/job/a.ts', 'Date.now()'],
  'processes and workers share no memory': ['node/a.ts', 'new SharedArrayBuffer(8)'],
  'no code reads the message of an error': ['node/a.ts', "error.message === 'full'"],
  'nothing is exported by default': ['node/a.ts', 'export default 1;'],
  'a file has at most 700 lines': ['test/a.ts', 'x\n'.repeat(701)],
  'a file begins with a comment that says what it is': ['node/a.ts', 'const a = 1;'],
  'a test file says its goal and its method': ['test/a.test.ts', '// Goal: x.\ntest()'],
  'a test that replaces a module or the clock has a process of its own': [
    'a.test.ts',
    'vi.mock(a)',
  ],
  'the network judges peers by a clock that leaves out its own pauses': [
    'node/validator/network/a.ts',
    'performance.now()',
  ],
  'only the table of versions compares a version of the rules with a number': [
    'node/a.ts',
    'rules.version > 1',
  ],
  'no test is passed over without a reason beside it': ['test/a.ts', 'test.skip(x)'],
  'a check of the project lists its files with projectFiles': [
    'test/spec/a.test.ts',
    'globSync(a)',
  ],
  'nothing is left for later, and no machine is named': ['node/a.ts', `// ${'TO'}DO`],
};

test.each(Object.entries<Rule>(rules))('%s', (name, rule) => {
  const faults = [...texts].flatMap(([path, text]) =>
    rule(path, text).map((fault) => `${path}: ${fault}`),
  );
  expect(faults.sort()).toEqual([]);
  expect(rule(...twins[name as keyof typeof rules]), 'the twin').toHaveLength(1);
});

test('the version of a table may be compared with 0 or 1, and that of the rules may not', () => {
  const allowed = ['version < 0', 'head.version === 0', 'record.version > 1', 'version >= 20'];
  const banned = ['rules === 1', 'genesis.version > 1', 'version >= 4', 'version < defaultRules'];
  expect([...allowed, ...banned].filter((code) => rulesCompared.test(code))).toEqual(banned);
});

test('each path in the layers exists, and is in only one row', () => {
  const patterns = rows.flat();
  expect(patterns).toContain('node/validator/');
  requirePaths(patterns);
  expect(patterns.filter((path, at) => patterns.indexOf(path) !== at)).toEqual([]);
});

test('each exception to a rule names a file or folder that exists', () => {
  requirePaths(Object.keys(messageReaders));
  requirePaths(Object.keys(protocolPackages).map((folder) => `protocol/${folder}/`));
  // A place lists its alternatives as `(a|b)`.
  for (const [, place] of packagePlaces)
    requirePaths(quotedPaths(`\`${place.replace(/\((.*)\)/, '{$1}').replaceAll('|', ',')}\``));
});

/** Twins for the checks below. The two files import each other, and declare the same type. */
const tangled = new Map([
  ['a.ts', "import './b.ts';\ntype Same = 1;"],
  ['b.ts', "import './a.ts';\ntype Same = 2;"],
]);

/** The sorted names of the types that more than one file declares. */
function repeatedTypes(files: ReadonlyMap<string, string>): string[] {
  const names = [...files.values()].flatMap((text) => {
    const declared = text.matchAll(/^(?:export )?(?:abstract )?(?:type|interface|class) (\w+)/gm);
    return [...new Set([...declared].map(([, name]) => name!))];
  });
  return [...new Set(names.filter((name, index) => names.indexOf(name) !== index))].sort();
}

test.each(['protocol', 'node'])('type names are unique within %s/', (folder) => {
  const files = new Map([...texts].filter(([path]) => path.startsWith(`${folder}/`)));
  expect(repeatedTypes(files)).toEqual([]);
  expect(repeatedTypes(tangled)).toEqual(['Same']);
});

/** The files that are in an import cycle, or on a path between two cycles. */
function circular(files: ReadonlyMap<string, string>): string[] {
  const open = new Map([...files].map(([path, text]) => [path, importedFiles(path, text)]));
  for (let before = -1; before !== open.size; ) {
    before = open.size;
    for (const [path, targets] of open)
      if (!targets.some((target) => open.has(target))) open.delete(path);
    const imported = new Set([...open.values()].flat());
    for (const path of open.keys()) if (!imported.has(path)) open.delete(path);
  }
  return [...open.keys()].sort();
}

test('there are no import cycles', () => {
  expect(circular(texts)).toEqual([]);
  expect(circular(tangled)).toEqual(['a.ts', 'b.ts']);
});

test('each folder has a main file in the code map', () => {
  const map = readFileSync(join(root, 'docs/code-map.md'), 'utf8');
  const main = [...map.matchAll(/^\| `([\w/-]+\.ts)` \|/gm)].map(([, path]) => path!);
  const folders = [...texts.keys()]
    .map((path) => dirname(path))
    .filter((path) => /^(protocol|node)\//.test(path) && !/^node\/cli\/(?!frame)/.test(path));
  expect(main.map((path) => dirname(path)).sort()).toEqual([...new Set(folders)].sort());
});

/** Files that cannot be reached from an entry point by imports. */
function unreached(files: ReadonlyMap<string, string>, entries: readonly string[]): string[] {
  const seen = new Set<string>();
  const open = entries.filter((path) => files.has(path));
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (seen.has(path)) continue;
    seen.add(path);
    open.push(...importedFiles(path, files.get(path)!).filter((target) => files.has(target)));
  }
  return [...files.keys()].filter((path) => !seen.has(path));
}

test('every source file is reachable from an entry point', () => {
  const { bin, exports, imports, scripts } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  );
  const named = [
    ...Object.values(imports['#job-host']),
    ...Object.values(bin),
    ...Object.values(exports),
    ...Object.values(scripts),
  ];
  const entries = (named as string[]).flatMap((text) => text.match(/\w[\w/-]*\.m?[tj]s\b/g) ?? []);
  expect(entries).toEqual(expect.arrayContaining(['node/anwansi.mjs', 'protocol/verify.ts']));
  const dead = unreached(texts, entries).filter((path) =>
    /^(protocol|node|contracts-sim)\//.test(path),
  );
  expect(dead, 'files that nothing reaches').toEqual([]);
  expect(unreached(new Map([...tangled, ['c.ts', '']]), ['a.ts'])).toEqual(['c.ts']);
});
