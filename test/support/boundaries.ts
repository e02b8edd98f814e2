/** What each trusted process or page may contain, and how to find out what it does contain. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BuildOptions, build, type Plugin } from 'esbuild';
import { bundleOptions } from '../../packaging/bundle-options.ts';
import { budgets } from './budgets.ts';
import { codeLineCount } from './code-lines.ts';

const root = join(import.meta.dirname, '../..');

export type Boundary = {
  readonly builds: readonly BuildOptions[];
  /** Folders, which end with a slash, and single files. */
  readonly allowed: readonly string[];
  /** Exceptions within the allowed folders. */
  readonly except: readonly string[];
  /** Every package in a bundle. For a process that is not bundled, those that it imports itself. */
  readonly packages: readonly string[];
  /** The lines of this project's files, without comments and blank lines. */
  readonly linesMax: number;
};

const within = (folder: string, names: string, ending = '/'): string[] =>
  names.split(' ').map((name) => `${folder}${name}${ending}`);

const protocol = [
  'protocol/',
  ...within('contracts-sim/', 'contracts fees none prices stake', '.ts'),
];
const protocolPackages = ['@noble/curves', '@noble/hashes', 'cborg'];
const notForVerifying = within('protocol/', 'collections replica snapshot');

const verifier = [...protocol, ...within('node/', 'verifier engines program sandbox base')];
const readerPackages = [
  ...['@exodus/bytes', 'crc-32', 'fflate', 'fzstd', 'xxhash-wasm'],
  ...['sqlite3-parser', 'fastest-levenshtein'],
  ...['hyparquet', 'hyparquet-compressors', 'hyparquet-writer', 'hysnappy'],
  ...['fast-xml-parser', 'fast-xml-builder', '@nodable/entities', 'anynum', 'is-unsafe'],
  ...['path-expression-matcher', 'strnum', 'xml-naming'],
];

const nodeProcess = (...entryPoints: string[]): BuildOptions => ({
  entryPoints,
  platform: 'node',
  format: 'esm',
});

/** The list of commands loads each on demand. loading.whole.test.ts observes what a real node loads. */
const withoutOtherCommands: Plugin = {
  name: 'without other commands',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\.\/\w+\/[\w-]+\.ts$/ }, ({ importer, kind, path }) =>
      importer === join(root, 'node/cli/commands.ts') &&
      kind === 'dynamic-import' &&
      path !== './node/start.ts'
        ? { external: true }
        : undefined,
    ),
};

export const boundaries = {
  proofs: {
    builds: [{ entryPoints: ['protocol/verify.ts'], format: 'esm' }],
    allowed: protocol,
    except: [...notForVerifying, 'protocol/attest/'],
    packages: protocolPackages,
    linesMax: budgets.lines.proofs,
  },
  verifier: {
    builds: [bundleOptions.verifier, bundleOptions.worker],
    allowed: [
      ...verifier,
      'packaging/anwansi-verify/main.ts',
      ...within('node/cli/frame/', 'command-name error options output write-files', '.ts'),
      ...within(
        'node/cli/verify/',
        'explain-lines print-report read-proof read-requirements verify-files',
        '.ts',
      ),
    ],
    except: notForVerifying,
    packages: [...protocolPackages, ...readerPackages],
    linesMax: budgets.lines.verifier,
  },
  'audit page': {
    builds: [bundleOptions.page('audit'), bundleOptions.worker],
    allowed: [
      ...verifier,
      'pages/audit/',
      ...within('pages/', 'browser-text elements', '.ts'),
      ...within('programs/runtime/', 'outputs/keeper-1 wasi/shim-1 wasi/shim-2', '.wasm'),
    ],
    except: notForVerifying,
    packages: [...protocolPackages, ...readerPackages],
    linesMax: budgets.lines.auditPage,
  },
  sandbox: {
    builds: [nodeProcess('node/sandbox/executor/child.ts')],
    allowed: [...protocol, 'node/sandbox/executor/', 'node/sandbox/trie/', 'node/base/cache/'],
    except: [...notForVerifying, ...within('protocol/', 'attest consensus ledger receipt')],
    packages: ['@noble/hashes', 'cborg'],
    linesMax: budgets.lines.sandbox,
  },
  validator: {
    builds: [
      {
        ...nodeProcess('node/main.ts'),
        packages: 'external',
        // Only a node that serves collections loads this file.
        external: ['./node/extras/collections/host.ts'],
        plugins: [withoutOtherCommands],
      },
      { ...nodeProcess('node/validator/tables/trie/store/kernel-worker.ts'), packages: 'external' },
    ],
    allowed: [
      ...protocol,
      ...within('node/', 'validator api-schema object-store program sandbox base cli/frame'),
      ...within('node/', 'main cli/commands cli/node/start cli/connection/data-directory', '.ts'),
    ],
    except: ['protocol/collections/'],
    packages: [
      ...protocolPackages,
      ...['libp2p', '@chainsafe/libp2p-gossipsub', '@multiformats/multiaddr'],
      ...within(
        '@libp2p/',
        'crypto identify interface kad-dht noise peer-id ping tcp utils yamux',
        '',
      ),
      ...['@hono/node-server', '@hono/zod-openapi', 'zod', '@prometheus-io/client'],
      ...[
        'classic-level',
        '@chainsafe/hashtree',
        'sodium-native',
        'commander',
        'env-paths',
        'fastest-levenshtein',
        'pino',
        'smol-toml',
      ],
      // For fleets and object stores, where they are configured.
      ...['@nats-io/jetstream', '@nats-io/transport-node', 'aws4fetch', 'fast-xml-parser'],
      // Bundles the sandbox, in a clone.
      'esbuild',
    ],
    linesMax: budgets.lines.validator,
  },
  'attestation process': {
    builds: [nodeProcess('node/validator/attest/check-child.ts')],
    allowed: [...verifier, 'node/validator/attest/check-child.ts'],
    except: notForVerifying,
    packages: [
      ...protocolPackages,
      ...readerPackages,
      ...['sodium-native', 'merkletreejs', 'buffer-reverse', 'crypto-js', 'treeify'],
    ],
    linesMax: budgets.lines.attestationProcess,
  },
} satisfies Record<string, Boundary>;

export type Contents = {
  /** This project's files, each with one file that imports it. */
  readonly files: ReadonlyMap<string, string | undefined>;
  readonly packages: readonly string[];
  readonly lines: number;
};

const packageOf = (specifier: string): string => /^(@[^/]+\/)?[^/]+/.exec(specifier)![0];

/** A cache, because the boundaries share most of their files. */
const lineCounts = new Map<string, number>();

/** Everything that the bundler reaches, including dynamic imports and code that it would drop. */
export async function contentsOf(builds: readonly BuildOptions[]): Promise<Contents> {
  const files = new Map<string, string | undefined>();
  const packages = new Set<string>();
  for (const options of builds) {
    const { metafile } = await build({
      ...options,
      absWorkingDir: root,
      bundle: true,
      metafile: true,
      outdir: 'unwritten',
      write: false,
      logLevel: 'error',
    });
    const importers = new Map<string, string>();
    for (const [importer, { imports }] of Object.entries(metafile.inputs))
      for (const { path, external } of imports) {
        importers.set(path, importer);
        const isPackage = external && !/^(node:|\.)/.test(path);
        if (isPackage && options.packages === 'external') packages.add(packageOf(path));
      }
    for (const path of Object.keys(metafile.inputs))
      if (path.includes('node_modules/'))
        packages.add(packageOf(path.split('node_modules/').at(-1)!));
      else files.set(path, importers.get(path));
  }
  let lines = 0;
  for (const path of [...files.keys()].filter((name) => name.endsWith('.ts'))) {
    const text = readFileSync(join(root, path), 'utf8');
    if (!lineCounts.has(path)) lineCounts.set(path, codeLineCount(text));
    lines += lineCounts.get(path)!;
    // The bundler does not follow these.
    for (const [, name] of text.matchAll(/createRequire\([^)]*\)\('([^']+)'\)/g))
      packages.add(packageOf(name!));
  }
  return { files, packages: [...packages], lines };
}

export function isAllowed({ allowed, except }: Boundary, path: string): boolean {
  const matches = (one: string) => (one.endsWith('/') ? path.startsWith(one) : path === one);
  return allowed.some(matches) && !except.some(matches);
}

export function violations(boundary: Boundary, { files, packages, lines }: Contents): string[] {
  return [
    ...[...files]
      .filter(([path]) => !isAllowed(boundary, path))
      .map(([path, importer]) => `${importer} imports ${path}`),
    ...packages.filter((name) => !boundary.packages.includes(name)).map((name) => `uses ${name}`),
    ...boundary.packages
      .filter((name) => !packages.includes(name))
      .map((name) => `no longer uses ${name}`),
    ...(lines > boundary.linesMax ? [`has ${lines} lines, more than ${boundary.linesMax}`] : []),
  ];
}
