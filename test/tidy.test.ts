// Goal: the source tree keeps its structure: layers, unique names, overviews, files of readable size.
// Method: read every source file once as text. Each rule also runs on synthetic lines that break it.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path/posix';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { ledgerRows, protocolRows } from './support/protocol-layers.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

/** Folders of node/, low to high, by the same rule. Files at its root are the lowest row. */
const nodeRows = [
  [''],
  ['cache'],
  ['executor', 'storage', 'api-schema'],
  ['program', 'linker', 'network', 'browser', 'object-store'],
  ['reader'],
  ['sql', 'wasi', 'fleet'],
  ['outputs'],
  ['python'],
  ['runtime', 'client', 'authoring'],
  ['api', 'simulate'],
  ['operator', 'embedded'],
  ['collections', 'data-sets'],
  ['job-host'],
  ['cli'],
];

/** Folders of node/cli/, low to high, by the same rule. The list of commands is the top row. */
const cliRows = [
  ['frame'],
  ['connection'],
  ['account', 'data'],
  ['verify'],
  ['state'],
  ['machine', 'table'],
  ['job'],
  ['collection', 'program', 'node', 'network', 'fleet', 'help'],
  [''],
];

/** The command line's entry point is at the root of node/, but may import from the top layer. */
const nodeEntry = 'node/main.ts';

/** The external packages that each folder of protocol/ may import. Other folders may import none. */
const roomPackages: Readonly<Record<string, RegExp>> = {
  codec: /^cborg$/,
  crypto: /^@noble\//,
};

/** Packages that only one part of node/ may import. */
const packagePlaces: readonly (readonly [packages: RegExp, place: string])[] = [
  [/^@chainsafe\/hashtree$/, 'node/runtime/hashes.ts'],
  [/^(libp2p|@libp2p\/.*|@chainsafe\/.*|@multiformats\/.*)$/, 'node/network/'],
  [/^#job-host$/, 'node/client/jobs/library.ts'],
  [/^#python-tools$/, 'node/client/verify/library.ts'],
  [/^classic-level$/, 'node/storage/'],
  [/^(idb|ignore|ws|node-diff3)$/, 'node/collections/'],
  [/^commander$/, 'node/cli/'],
  [/^(aws4fetch|@aws-sdk\/.*)$/, 'node/object-store/'],
  [/^fast-xml-parser$/, 'node/(object-store|reader/workbook)/'],
  [/^@nats-io\//, 'node/fleet/'],
  [/^merkletreejs$/, 'node/runtime/receipts.ts'],
  [/^@hono\/zod-openapi$/, 'node/api(-schema)?/'],
  [/^(hono|@hono\/.*|@prometheus-io\/client)$|^hono\//, 'node/api/'],
  [/^eventsource-parser/, 'node/client/'],
  [/^(smol-toml|pino)$/, 'node/operator/'],
  [/^env-paths$/, 'node/(operator|cache)/'],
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

/** Vague words that are banned in file names and exported names. */
const emptyWords = /^(manager|util|helper|service|agent|hub|utility|utilitie)s?$/i;

/** Words that comments and test titles avoid, each with the term to use instead. */
const oddWords: readonly (readonly [word: RegExp, instead: string])[] = [
  [/\bmend(s|ed|ing)?\b/i, 'fix'],
  [/\bdear(er|est)?\b/i, 'expensive'],
  [/\bleast (fee|bond)s?\b/i, 'minimum fee, minimum bond'],
  [/\b(line|row) of titles\b/i, 'header row'],
  [/\bputs? out\b/i, 'output'],
  [/\bwhoever\b/i, 'anyone who, or the role'],
  [/\b(he|his|him|himself)\b/i, 'they, or the role'],
  [/\belse than\b/i, 'other than'],
  [/\b(wish(es|ed)?|patience)\b/i, 'request, option, timeout'],
];

/** Files that classify or trim the message of a library that offers no code, and that library. */
const messageReaders: Readonly<Record<string, string>> = {
  'node/cli/frame/frame.ts': 'commander',
  'node/network/network.ts': 'libp2p',
  'node/operator/config.ts': 'smol-toml',
  'node/storage/error.ts': 'LevelDB',
};

/** Searching, rewriting or comparing the `message` or `hint` of an error. */
const messageReading = [
  /\b(message|hint)[?!]?\.(startsWith|endsWith|includes|indexOf|search|match|replace|split)\w*\(/,
  /\.(test|exec)\([^()]*\b(message|hint)\)/,
  /\.(message|hint) [=!]== '[^']/,
];

const lineCountMax = 700;
const sentenceLengthMax = 120;
/** The allowed length, in lines, of the overview at the top of a folder's main file. */
const overviewLines = { min: 10, max: 40 };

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

/** Returns `codec` for `protocol/codec/codec.ts`, and `assert` for `protocol/assert.ts`. */
function roomOf(path: string): string {
  return path.split(/[/.]/)[1] ?? '';
}

function rowOf(path: string): number {
  return protocolRows.findIndex((rooms) => rooms.includes(roomOf(path)));
}

/** Returns `api` for `node/api/app.ts`, and an empty string for `node/base/text.ts`. */
function nodeFolder(path: string): string {
  return path.split('/').slice(1, -1)[0] ?? '';
}

function nodeRowOf(path: string): number {
  return nodeRows.findIndex((folders) => folders.includes(nodeFolder(path)));
}

/** Returns `job` for `node/cli/job/run.ts`, and an empty string for `node/cli/commands.ts`. */
function cliFolder(path: string): string {
  return path.split('/').slice(2, -1)[0] ?? '';
}

function cliRowOf(path: string): number {
  return cliRows.findIndex((folders) => folders.includes(cliFolder(path)));
}

type Rule = (path: string, text: string) => readonly string[];

const rules = {
  'imports point down': (path, text) =>
    importsOf(text).flatMap((specifier) => {
      if (!specifier.startsWith('.')) return [];
      const target = normalize(join(dirname(path), specifier));
      const fault = `imports ${target}`;
      if (path.startsWith('protocol/')) {
        if (rowOf(path) < 0) return [`${roomOf(path)} is no room of protocol/`];
        if (target.startsWith('contracts-sim/')) return [];
        const own = roomOf(target) === roomOf(path) && target.startsWith('protocol/');
        const lower = target.startsWith('protocol/') && rowOf(target) >= 0;
        return own || (lower && rowOf(target) < rowOf(path)) ? [] : [fault];
      }
      if (path.startsWith('contracts-sim/'))
        return target.startsWith('contracts-sim/') ? [] : [fault];
      if (!path.startsWith('node/') || path === nodeEntry) return [];
      if (nodeRowOf(path) < 0) return [`${nodeFolder(path)} is no folder of node/`];
      if (!target.startsWith('node/')) return /^(test|bench)\//.test(target) ? [fault] : [];
      const own = nodeFolder(target) === nodeFolder(path);
      return own || nodeRowOf(target) < nodeRowOf(path) ? [] : [fault];
    }),
  'imports point down inside the ledger': (path, text) => {
    const partOf = (file: string) => /^protocol\/ledger\/([\w-]+)/.exec(file)?.[1];
    const rowOfPart = (part: string): number => ledgerRows.findIndex((row) => row.includes(part));
    const own = partOf(path);
    if (own === undefined) return [];
    if (rowOfPart(own) < 0) return [`${own} is not in the layers of the ledger`];
    return importsOf(text).flatMap((specifier) => {
      const target = normalize(join(dirname(path), specifier));
      const part = partOf(target) ?? own;
      return part === own || rowOfPart(part) < rowOfPart(own) ? [] : [`imports ${target}`];
    });
  },
  'imports inside the command line point down': (path, text) => {
    if (!path.startsWith('node/cli/')) return [];
    if (cliRowOf(path) < 0) return [`${cliFolder(path)} is not a folder of node/cli/`];
    return importsOf(text)
      .filter((specifier) => specifier.startsWith('.'))
      .map((specifier) => normalize(join(dirname(path), specifier)))
      .filter((target) => target.startsWith('node/cli/') && cliFolder(target) !== cliFolder(path))
      .filter((target) => cliRowOf(target) >= cliRowOf(path))
      .map((target) => `imports ${target}`);
  },
  'pages do not import the command line': (path, text) =>
    path.startsWith('pages/') ? importsOf(text).filter((name) => name.includes('/node/cli/')) : [],
  'packages stay in their places': (path, text) =>
    importsOf(text).flatMap((specifier) => {
      if (specifier.startsWith('.')) return [];
      const fault = `imports ${specifier}`;
      if (path.startsWith('protocol/'))
        return roomPackages[roomOf(path)]?.test(specifier) ? [] : [fault];
      if (path.startsWith('contracts-sim/')) return [fault];
      if (!path.startsWith('node/')) return [];
      const place = packagePlaces.find(([packages]) => packages.test(specifier))?.[1];
      return place === undefined || path.search(place) === 0
        ? []
        : [`${fault}: only ${place} does`];
    }),
  'protocol/ is pure, synchronous and whole-numbered': (path, text) => {
    if (!/^(protocol|contracts-sim)\//.test(path)) return [];
    const code = codeOf(text);
    return bans.flatMap(([word, instead]) => {
      const found = word.exec(code);
      return found === null ? [] : [`${found[0].trim()}: use ${instead}`];
    });
  },
  'processes and workers share no memory': (path, text) => {
    if (!/^(node|pages)\//.test(path)) return [];
    const memory = /\b(SharedArrayBuffer|Atomics|SharedWorker|shared: true)\b/.exec(codeOf(text));
    const threads = importsOf(text).filter((name) => /^(node:)?worker_threads$/.test(name));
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
  'nothing is exported by default': (_path, text) =>
    /^export (default\b|\{[^}]*\bas default\b)/m.test(text) ? ['exports by default'] : [],
  'a file has at most 700 lines': (_path, text) => {
    const count = text.trimEnd().split('\n').length;
    return count > lineCountMax ? [`has ${count} lines: find its joint`] : [];
  },
  'a file begins with a sentence that says what it is': (path, text) => {
    if (!/^(protocol|node|contracts-sim|pages)\//.test(path)) return [];
    const line = /^(?:#![^\n]*\n)?\/\*\*\s(?:\s*\*\s)?([^\n]*)/.exec(text)?.[1];
    const sentence = line?.replace(/ \*\/$/, '') ?? '';
    if (!/^[A-Z].*\.$/.test(sentence)) return ['does not begin with a sentence on one line'];
    const { length } = sentence;
    return length > sentenceLengthMax ? [`begins with a sentence of ${length} characters`] : [];
  },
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
  'only the table of versions compares a version of the rules with a number': (path, text) => {
    if (!/^(protocol|node|pages)\//.test(path)) return [];
    const compared = /\b(version|rules) ([=!]==|[<>]=?) (\d|(default|machine)Rules\b)/;
    return compared.exec(codeOf(text))?.slice(0, 1) ?? [];
  },
  'names say something': (path, text) => {
    const exported = codeOf(text).matchAll(
      /^export (?:abstract )?(?:async )?(?:const|let|function\*?|type|class|interface) (\w+)/gm,
    );
    const names = [path, ...[...exported].map(([, name]) => name!)];
    return names.filter((name) =>
      name.split(/[^a-zA-Z]+|(?<=[a-z])(?=[A-Z])/).some((word) => emptyWords.test(word)),
    );
  },
  'no test is passed over without a reason beside it': (path, text) => {
    if (!path.startsWith('test/')) return [];
    const lines = text.split('\n');
    return lines.flatMap((line, index) => {
      const found = /\b(?:test|it|describe)(?:\.\w+)*\.(only|skip|skipIf|runIf|todo|fails)\b/.exec(
        line.replace(/'[^']*'/g, ''),
      );
      if (found === null) return [];
      const reason = [line, lines[index - 1] ?? ''].some((one) => /\/\/ \w/.test(one));
      return found[1] === 'only' || !reason ? [`line ${index + 1}: ${found[0]}`] : [];
    });
  },
  'nothing is left for later, and no machine is named': (_path, text) => {
    const found = /\b(TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b|(?<![\w.])\/work\/\w|\/tmp\/bri[e]f/.exec(
      text,
    );
    return found === null ? [] : [found[0]];
  },
  'comments and test titles use ordinary technical words': (path, text) => {
    if (!/^(protocol|node|contracts-sim|pages|test)\/(?!fixtures\/)/.test(path)) return [];
    const titles = text.match(/(?<=^\s*(?:test|describe)\()'.*'/gm) ?? [];
    // Names in code are quoted as they are.
    const prose = [...(text.match(/^\s*(\/\/|\/?\*).*/gm) ?? []), ...titles]
      .join('\n')
      .replace(/`[^`]*`|@param \w+/g, '');
    return oddWords.flatMap(([word, instead]) => {
      const found = word.exec(prose);
      return found === null ? [] : [`${found[0]}: write ${instead}`];
    });
  },
} satisfies Record<string, Rule>;

/** The paths of all source files, relative to the root and with forward slashes. */
function sources(): string[] {
  return ['protocol', 'node', 'contracts-sim', 'pages', 'test', 'bench', 'programs']
    .filter((room) => existsSync(join(root, room)))
    .flatMap((room) =>
      readdirSync(join(root, room), { recursive: true, encoding: 'utf8' }).map((name) =>
        join(room, name.replaceAll('\\', '/')),
      ),
    )
    .filter(
      (path) =>
        /\.m?[tj]s$/.test(path) && !/^programs\/[^/]+\/source\/|\/node_modules\//.test(path),
    );
}

const texts = new Map(sources().map((path) => [path, readFileSync(join(root, path), 'utf8')]));

test.each(Object.entries<Rule>(rules))('%s', (_name, rule) => {
  const faults = [...texts].flatMap(([path, text]) =>
    rule(path, text).map((fault) => `${path}: ${fault}`),
  );
  expect(faults.sort()).toEqual([]);
});

/** The sorted names of the types that more than one file declares. */
function repeatedTypes(files: ReadonlyMap<string, string>): string[] {
  const names = [...files.values()].flatMap((text) => {
    const declared = text.matchAll(/^(?:export )?(?:abstract )?(?:type|interface|class) (\w+)/gm);
    return [...new Set([...declared].map(([, name]) => name!))];
  });
  return [...new Set(names.filter((name, index) => names.indexOf(name) !== index))].sort();
}

test.each(['protocol', 'node'])('type names are unique within %s/', (room) => {
  const files = new Map([...texts].filter(([path]) => path.startsWith(`${room}/`)));
  expect(repeatedTypes(files)).toEqual([]);
});

/** The files that are in an import cycle, or on a path between two cycles. */
function circular(files: ReadonlyMap<string, string>): string[] {
  const open = new Map(
    [...files].map(([path, text]) => [
      path,
      importsOf(text)
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => normalize(join(dirname(path), specifier))),
    ]),
  );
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
});

/** Main file of each folder, as docs/architecture.md names them. */
function mainFiles(map: string): string[] {
  const rows = map.matchAll(/^\| `((?:protocol|node)\/[\w/-]+\/)` \| `([\w.-]+)` \|/gm);
  return [...rows].map(([, folder, file]) => `${folder}${file}`);
}

/** The number of lines in a file's leading comment, excluding its delimiters. */
function overviewLength(text: string): number {
  const comment = /^\/\*\*\n([\s\S]*?)\n \*\//.exec(text)?.[1];
  return comment === undefined ? 1 : comment.split('\n').length;
}

test('each folder has a main file that opens with an overview', () => {
  const main = mainFiles(readFileSync(join(root, 'docs/architecture.md'), 'utf8'));
  const folders = [...texts.keys()]
    .map((path) => dirname(path))
    .filter((path) => /^(protocol|node)\//.test(path) && !/^node\/cli\/(?!frame)/.test(path));
  expect(main.map((path) => dirname(path)).sort()).toEqual([...new Set(folders)].sort());
  const without = main.filter((path) => {
    const length = overviewLength(texts.get(path) ?? '');
    return length < overviewLines.min || length > overviewLines.max;
  });
  expect(without).toEqual([]);
});

/** Files that cannot be reached from an entry point by imports. */
function unreached(files: ReadonlyMap<string, string>, entries: readonly string[]): string[] {
  const seen = new Set<string>();
  const open = entries.filter((path) => files.has(path));
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (seen.has(path)) continue;
    seen.add(path);
    for (const specifier of importsOf(files.get(path)!)) {
      const target = normalize(join(dirname(path), specifier));
      if (specifier.startsWith('.') && files.has(target)) open.push(target);
    }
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
});

test('every page of docs and spec has one title, at its top', () => {
  const pages = ['docs', 'spec']
    .filter((room) => existsSync(join(root, room)))
    .flatMap((room) =>
      readdirSync(join(root, room), { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.md'))
        .map((name) => join(room, name.replaceAll('\\', '/'))),
    );
  const faults = pages.filter((path) => !oneTitle(readFileSync(join(root, path), 'utf8')));
  expect(faults).toEqual([]);
});

function oneTitle(text: string): boolean {
  const prose = text.replace(/^```[\s\S]*?^```/gm, '').replace(/^---\n[\s\S]*?\n---\n/, '');
  return /^\s*# \S/.test(prose) && prose.match(/^# /gm)?.length === 1;
}

const head = '/** Something. */\n';
const twins: readonly (readonly [keyof typeof rules, string, string, string])[] = [
  ['imports point down', 'protocol/codec/a.ts', "import { x } from '../merkle/list.ts';", 'merkle'],
  [
    'imports point down',
    'protocol/algebra/a.ts',
    "export * from '../sampling/plan.ts';",
    'plan.ts',
  ],
  ['imports point down', 'protocol/assert.ts', "import { x } from './bytes.ts';", 'bytes'],
  [
    'imports point down',
    'protocol/job/a.ts',
    "import('../../node/interfaces.ts')",
    'node/base/interfaces.ts',
  ],
  ['imports point down', 'protocol/poetry/a.ts', "import '../assert.ts';", 'poetry is no room'],
  ['imports point down', 'contracts-sim/a.ts', "from '../protocol/ledger/state.ts'", 'state.ts'],
  ['imports point down', 'node/a.ts', "from '../test/lines.ts'", 'lines.ts'],
  ['imports point down', 'node/base/text.ts', "from './storage/level.ts'", 'level.ts'],
  ['imports point down', 'node/network/a.ts', "from '../program/b.ts'", 'program/b.ts'],
  ['imports point down', 'node/poetry/a.ts', "from '../text.ts'", 'poetry is no folder'],
  ...(
    [
      ['tables/a.ts', '../machines/store.ts', 'machines/store.ts'],
      ['machines/a.ts', '../tables/jobs.ts', 'tables/jobs.ts'],
      ['task-scheduler.ts', './legacy/machines.ts', 'legacy/machines.ts'],
      ['state.ts', './jobs/order.ts', 'jobs/order.ts'],
      ['poetry.ts', './state.ts', 'not in the layers'],
    ] as const
  ).map(
    ([file, specifier, part]) =>
      [
        'imports point down inside the ledger',
        `protocol/ledger/${file}`,
        `from '${specifier}'`,
        part,
      ] as const,
  ),
  ['packages stay in their places', 'protocol/codec/a.ts', "from '@noble/hashes'", '@noble/hashes'],
  ['packages stay in their places', 'protocol/job/a.ts', "from 'multiformats/cid'", 'multiformats'],
  ['packages stay in their places', 'protocol/crypto/a.ts', "from 'node:crypto'", 'node:crypto'],
  ['packages stay in their places', 'contracts-sim/a.ts', "from 'fast-check'", 'fast-check'],
  ['packages stay in their places', 'node/driver.ts', "from '@libp2p/tcp'", 'only node/network/'],
  ['packages stay in their places', 'node/api/a.ts', "from 'classic-level'", 'only node/storage/'],
  ['processes and workers share no memory', 'node/a.ts', 'new SharedArrayBuffer(8)', 'Shared'],
  ['processes and workers share no memory', 'pages/a.ts', 'Atomics.wait(a, 0, 0)', 'Atomics'],
  ['processes and workers share no memory', 'node/a.ts', 'new Memory({ shared: true })', 'shared'],
  ['processes and workers share no memory', 'node/a.ts', "from 'node:worker_threads'", 'threads'],
  ['no code reads the message of an error', 'node/a.ts', "e.hint.startsWith('No')", 'startsWith'],
  ['no code reads the message of an error', 'pages/a.ts', '/full/.test(e.message)', 'test'],
  ['no code reads the message of an error', 'node/a.ts', "e.message === 'full'", '==='],
  ['nothing is exported by default', 'node/a.ts', 'export default 1;', 'default'],
  ['nothing is exported by default', 'node/a.ts', 'export { a as default };', 'default'],
  ['a file has at most 700 lines', 'test/a.ts', 'x\n'.repeat(701), '701 lines'],
  [
    'a file begins with a sentence that says what it is',
    'node/a.ts',
    'const a = 1;',
    'does not begin',
  ],
  [
    'a file begins with a sentence that says what it is',
    'node/a.ts',
    '/** say it. */',
    'does not begin',
  ],
  [
    'a file begins with a sentence that says what it is',
    'node/a.ts',
    '/** No end\n * of it. */',
    'does not begin',
  ],
  [
    'a file begins with a sentence that says what it is',
    'node/a.ts',
    `/** S${'a'.repeat(119)}. */`,
    '121 characters',
  ],
  [
    'a test that replaces a module or the clock has a process of its own',
    'test/a.test.ts',
    'vi.mock(a)',
    'apart',
  ],
  ['imports point down', 'node/client/a.ts', "from '../api/app.ts'", 'api/app.ts'],
  [
    'only the table of versions compares a version of the rules with a number',
    'node/a.ts',
    'if (genesis.version > 1)',
    'version > 1',
  ],
  [
    'imports inside the command line point down',
    'node/cli/frame/a.ts',
    "from '../job/b.ts'",
    'job/b.ts',
  ],
  [
    'imports inside the command line point down',
    'node/cli/table/a.ts',
    "import('../machine/b.ts')",
    'b.ts',
  ],
  ['imports inside the command line point down', 'node/cli/shared/a.ts', '', 'not a folder'],
  ['pages do not import the command line', 'pages/a.ts', "from '../node/cli/frame/b.ts'", 'b.ts'],
  ['names say something', 'node/storage/store-utils.ts', '', 'store-utils'],
  ['a test file says its goal and its method', 'test/a.test.ts', '// Goal: x.\nimport 1', 'Method'],
  ['a test file says its goal and its method', 'test/a.test.ts', 'test()\n// Goal: x.', 'Goal'],
  [
    'comments and test titles use ordinary technical words',
    'node/a.ts',
    `/${'*'} Too ${'de'}ar. */`,
    'expensive',
  ],
  [
    'comments and test titles use ordinary technical words',
    'test/a.ts',
    "test('a mended file', f)",
    'fix',
  ],
  ['names say something', 'node/a.ts', 'export class JobManager {}', 'JobManager'],
  ['names say something', 'node/a.ts', 'export const blobHelper = 1;', 'blobHelper'],
  ['no test is passed over without a reason beside it', 'test/a.ts', 'test.skip(x)', 'line 1'],
  [
    'no test is passed over without a reason beside it',
    'test/a.ts',
    '// why\ntest.only(x)',
    'line 2',
  ],
  [
    'no test is passed over without a reason beside it',
    'test/a.ts',
    'describe.skipIf(a)(b)',
    'skipIf',
  ],
  ['nothing is left for later, and no machine is named', 'node/a.ts', `// ${'TO'}DO: it`, 'TO'],
  ['nothing is left for later, and no machine is named', 'node/a.ts', `'/${'work'}/main'`, 'work'],
];

test.each(twins)('%s: reports %s with %j', (name, path, text, part) => {
  expect((rules[name] as Rule)(path, text).join('\n')).toContain(part);
});

test.each([
  'async function f() {}',
  'const t = Date.now();',
  'Math.random()',
  'Math.sqrt(2)',
  'setTimeout(f)',
  'console.log(1)',
  'process.env',
  'Buffer.from(a)',
  'a.localeCompare(b)',
  'const x = 0.5;',
  'const x = 1e-9;',
  `const t = \`$\{await f()}\`;`,
])('%s is reported in protocol/, but not in node/', (code) => {
  const rule: Rule = rules['protocol/ is pure, synchronous and whole-numbered'];
  expect(rule('protocol/job/a.ts', code)).toHaveLength(1);
  expect(rule('node/a.ts', code)).toEqual([]);
});

test('valid sample files pass every rule', () => {
  const good: Record<string, string> = {
    'protocol/merkle/a.ts': `${head}import { x } from '../crypto/hash.ts';\nimport { y } from './b.ts';\n`,
    'protocol/crypto/a.ts': `${head}import { sha256 } from '@noble/hashes/sha2.js';\n`,
    'protocol/job/a.ts': `/**\n * Say a thing.\n */\nexport const a = Math.floor(1 / 2); // await 0.5\n`,
    'protocol/job/b.ts': `${head}const s = 'a process, 1e-9' + \`Date \${a[0]}\`; const v = 2 ** 48;\n`,
    'contracts-sim/a.ts': `${head}import type { C } from './contracts.ts';\n`,
    'node/network/a.ts': `${head}import { tcp } from '@libp2p/tcp';\n`,
    'node/cli/a.mjs': `#!/usr/bin/env node\n${head}export const useful = 1;\n`,
    'test/a.test.ts':
      "// Goal: a.\n// Method: b.\n\n// needs clang\ntest.skipIf(!clang)('x', f);\nexpect('test.skip').toBe(1);\n",
  };
  for (const [path, text] of Object.entries(good))
    for (const [name, rule] of Object.entries<Rule>(rules))
      expect(rule(path, text), `${name}: ${path}`).toEqual([]);
});

test('detects repeated type names, import cycles and missing overviews', () => {
  const files = new Map([
    ['node/a.ts', "import './b.ts';\ntype Same = 1;\nexport class Own {}"],
    ['node/b.ts', "import './c.ts';\nexport type Same = 2;"],
    ['node/c.ts', "import { type B } from './b.ts';\nimport './d.ts';"],
    ['node/d.ts', '// a leaf'],
  ]);
  expect(repeatedTypes(files)).toEqual(['Same']);
  expect(circular(files)).toEqual(['node/b.ts', 'node/c.ts']);
  expect(mainFiles('| `node/api/` | `app.ts` | x |\n| `docs/` | `a.md` |')).toEqual([
    'node/api/app.ts',
  ]);
  expect(overviewLength('/**\n * One.\n *\n * Two.\n */\n// four')).toBe(3);
  expect(overviewLength('/** One. */')).toBe(1);
});

test('reports an unreachable file, but not one that any kind of import reaches', () => {
  const files = new Map([
    ['node/main.ts', "import './a.ts'; const c = new URL('./child.ts', import.meta.url);"],
    ['node/a.ts', "export { b } from '../protocol/b.ts'; const l = () => import('./late.ts');"],
    ['node/child.ts', ''],
    ['node/late.ts', ''],
    ['protocol/b.ts', "// from './dead.ts'"],
    ['protocol/dead.ts', "import './b.ts';"],
  ]);
  expect(unreached(files, ['node/main.ts'])).toEqual(['protocol/dead.ts']);
  expect(oneTitle('# One\n\n```\n# a comment\n```\n')).toBe(true);
  expect(oneTitle('# One\n\n# Two\n')).toBe(false);
  expect(oneTitle('Text\n\n# One\n')).toBe(false);
});
