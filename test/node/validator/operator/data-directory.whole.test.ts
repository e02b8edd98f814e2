// Goal: damage to any file of a data directory is repaired, or gives an error with its path and a remedy
// that works. Damage to data that the node can fetch again never keeps it from starting.
// Method: a validator of a closed network with a table of each format fills a directory, and every file
// must belong to a kind that is listed here. The files of one kind are damaged, and the validator starts
// again. Each kind gets one or two of the damages, and all of them under test:long.
import fs from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { createToken } from '../../../../node/validator/api/named-tokens.ts';
import { damageWarning } from '../../../../node/validator/api/status-view.ts';
import { withClosedMark } from '../../../../node/validator/operator/closed-mark.ts';
import { configTemplate, settleConfig } from '../../../../node/validator/operator/config.ts';
import { addExpelledKey } from '../../../../node/validator/operator/expelled-keys.ts';
import { makeKey, makeKeys } from '../../../../node/validator/operator/keys.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { finishRestore } from '../../../../node/validator/operator/restore.ts';
import { writeReady } from '../../../../node/validator/operator/rules-readiness.ts';
import { servers } from '../../../../node/validator/operator/servers.ts';
import { startValidator, type Validator } from '../../../../node/validator/operator/start.ts';
import { type AnwansiNode, startNode } from '../../../../node/validator/runtime/node.ts';
import { openKeptOutputs } from '../../../../node/validator/storage/blobs/kept-outputs.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { tableAddress } from '../../../../protocol/table/encoding/change.ts';
import { grains, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { isLong } from '../../../support/effort.ts';
import { createMemoryNetworks } from '../../../support/network/memory-network.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';
import { changeFile, type FileDamage, fileDamages } from '../../../support/storage/damage-file.ts';
import {
  accountsBatch,
  applyAt,
  changeTableAt,
  createTableAt,
  pagesAt,
  readBlobAt,
  tableOwner,
  tablesAt,
  untilHeld,
} from '../../../support/tables/owner.ts';
import { until } from '../../../support/until.ts';

type Remedy = 'copy the backup' | 'delete it' | 'make a token' | 'node restore';
/**
 * `repaired`: the node gets the data back from its peers. `serves`: it starts and serves without peers.
 * Otherwise, it refuses to start with one of these codes.
 */
type Outcome = 'repaired' | 'serves' | { readonly codes: string; readonly remedy: Remedy };
type FileKind = {
  readonly outcome: Outcome;
  readonly except?: Partial<Record<FileDamage, Outcome>>;
  /** The damages of the short run. */
  readonly usual?: readonly FileDamage[];
};

const repaired = (...usual: FileDamage[]): FileKind => ({ outcome: 'repaired', usual });
const serves: FileKind = { outcome: 'serves' };
const corrupt: Outcome = { codes: 'STORE_CORRUPT', remedy: 'node restore' };
const fromBackup = (codes: string): Outcome => ({ codes, remedy: 'copy the backup' });

/** By a glob pattern of their paths. */
const kinds: Readonly<Record<string, FileKind>> = {
  'tables/*.ldb': repaired('a zeroed first sector', 'a zeroed last sector'),
  'tables/*.log': repaired('truncation'),
  'tables/MANIFEST-*': repaired('deletion'),
  'tables/CURRENT': repaired('garbage'),
  'tables/pages/*.pages': repaired('truncation'),
  // Copying the buckets takes seconds, so only test:long damages these.
  'tables/tries/*/*.trie': repaired(),
  'tables/tries/*/*.roots': repaired(),
  'journal/*.ldb': repaired('a zeroed last sector', 'truncation'),
  'journal/*.log': repaired('garbage'),
  'journal/MANIFEST-*': repaired('a zeroed first sector'),
  'journal/CURRENT': repaired('deletion'),
  'journal/batches/*/*': repaired('a zeroed first sector'),
  'blobs/??/??/*': repaired('a zeroed first sector'),
  'store/*.log': { outcome: corrupt, usual: ['truncation', 'deletion'] },
  'store/*.ldb': { outcome: corrupt, usual: ['a zeroed last sector', 'truncation'] },
  'store/MANIFEST-*': { outcome: corrupt, usual: ['deletion'] },
  'store/CURRENT': { outcome: corrupt, usual: ['deletion'] },
  '{store,tables,journal}/{LOCK,LOG,LOG.old,owner.pid,flushed}': serves,
  '{blobs/draft,scratch/*,outputs,lanes}/*': serves,
  '{pid,peers.txt,ready-rules,unused,validator.json,disk-usage.json,table-usage.json}': serves,
  '{tokens,expelled}/*': serves,
  'keys/lock-*': serves,
  'keys/seat.key': { outcome: fromBackup('KEY_MALFORMED KEY_MISSING') },
  'keys/peer.key': { outcome: fromBackup('KEY_MALFORMED KEY_MISSING') },
  'genesis.cbor': {
    outcome: fromBackup('GENESIS_MALFORMED'),
    except: { deletion: fromBackup('GENESIS_NOT_FOUND') },
  },
  // A truncated template is still valid.
  'config.toml': {
    outcome: fromBackup('CONFIG_SYNTAX CONFIG_UNREADABLE'),
    except: { deletion: 'serves', truncation: 'serves' },
  },
  'api-token': {
    outcome: { codes: 'API_TOKEN_FILE', remedy: 'make a token' },
    except: { deletion: 'serves' },
  },
  'trust.json': {
    outcome: { codes: 'TRUST_MALFORMED', remedy: 'delete it' },
    except: { deletion: 'serves' },
  },
  'refused.txt': {
    outcome: { codes: 'CONFIG_UNREADABLE', remedy: 'delete it' },
    except: { deletion: 'serves' },
  },
};
/** Only its existence counts, and restarts.whole.test.ts covers that. */
const restoringMark = 'restoring';
/** It exists only while `node resume` runs. */
const resumeRequest = 'resume.json';

const cases = Object.entries(kinds).flatMap(([pattern, { outcome, except, usual = ['garbage'] }]) =>
  (isLong ? (Object.keys(fileDamages) as FileDamage[]) : usual).map((damage) => ({
    pattern,
    damage: damage as FileDamage,
    outcome: except?.[damage as FileDamage] ?? outcome,
  })),
);

const seat = 3;
const batches = [accountsBatch(3_000), accountsBatch(1_000, 3_000)];
const trieRowCount = 200;
const networks = createMemoryNetworks();
const nodes: AnwansiNode[] = [];
let machines: Machines;
let directory: string;
/** A copy of the intact directory. */
let backup: string;
let table: Uint8Array;
let trieTable: Uint8Array;
let startCount = 0;

async function startSeat(index: number): Promise<AnwansiNode> {
  const { genesis, executor, directoryOf } = machines;
  nodes[index] = await startNode({
    genesis,
    executor,
    seat: index,
    keys: nativeKeys(devSeatSeed(index)),
    network: networks.create(`${index}.${startCount++}`),
    directory: directoryOf(index),
    blobQuotaBytes: 2 ** 28,
  });
  return nodes[index];
}

const logged: string[] = [];

/** Starts the validator as `node start` and `node restore` do, without peers. */
async function startAlone(restore = false, genesisFile: string | null = null): Promise<Validator> {
  const paths = await operatorPaths(directory);
  const flags = { 'network.listen': ['127.0.0.1:0'], 'api.port': 0, 'metrics.port': 0 };
  const environment = { ANWANSI_NETWORK_DISCOVER: 'false' };
  const sources = { flags, environment, file: paths.config, fileGiven: false };
  const { config } = await settleConfig(sources);
  logged.length = 0;
  const log = openLog('warn', { write: (line) => logged.push(line) });
  return startValidator({ paths, config, genesisFile, role: 'any', log, servers, restore });
}

async function servedBatch({ servers: [api] }: Validator, number: number): Promise<string> {
  const token = fs.readFileSync(join(directory, 'api-token'), 'utf8').trim();
  const url = `${api!.address}/v1/tables/${hex(table)}/transitions/${number}/batch`;
  const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
  return hex(blobCid(await response.bytes()));
}

const filesOf = (pattern: string, cwd = directory): string[] =>
  fs.globSync(pattern, { cwd }).filter((path) => fs.statSync(join(cwd, path)).isFile());

function unknownFiles(cwd: string): string[] {
  const known = new Set(Object.keys(kinds).flatMap((pattern) => filesOf(pattern, cwd)));
  return fs
    .readdirSync(cwd, { recursive: true, encoding: 'utf8' })
    .filter((path) => fs.statSync(join(cwd, path)).isFile() && !known.has(path));
}

function copyBackup(...folders: string[]): void {
  for (const folder of folders) {
    fs.rmSync(join(directory, folder), { recursive: true, force: true });
    fs.cpSync(join(backup, folder), join(directory, folder), { recursive: true });
  }
  fs.chmodSync(join(directory, 'keys'), 0o700);
}

function damageFiles(pattern: string, damage: FileDamage): readonly string[] {
  const files = filesOf(pattern);
  expect(files).not.toEqual([]);
  for (const file of files) fileDamages[damage](join(directory, file));
  return files;
}

async function untilJournalHasBatches(node: AnwansiNode): Promise<void> {
  for (const [number, batch] of batches.entries())
    await until(
      'the journal has the batch',
      async () => {
        const input = await node.tables.journal.input(table, number);
        if (input !== null) expect(blobCid(input)).toEqual(blobCid(batch));
        return input !== null;
      },
      30_000,
    );
}

beforeAll(async () => {
  machines = await createMachines(4);
  directory = machines.directoryOf(seat);
  backup = join(machines.root, 'backup');
  const paths = await operatorPaths(directory);
  await makeKeys(paths);
  fs.writeFileSync(paths.seatKey, hex(devSeatSeed(seat)));
  fs.writeFileSync(paths.config, configTemplate());
  await createToken(paths.tokens, { name: 'reader', scope: 'read' });
  await addExpelledKey(paths, 'ab'.repeat(32));
  await writeReady(paths, machines.genesis.version);
  const genesisFile = join(machines.root, 'genesis.cbor');
  fs.writeFileSync(genesisFile, withClosedMark(genesisCodec.encode(machines.genesis), 'genesis'));

  await Promise.all([0, 1, 2, seat].map(startSeat));
  table = await createTableAt(nodes[0]!, 'rows', null);
  trieTable = tableAddress(nodes[0]!.rules.network, tableOwner.publicKey, 'trie');
  const terms = { program: null, writers: null, lossExponent: 9, adversary: 'max' } as const;
  changeTableAt(nodes[0]!, { kind: 'create', name: 'trie', ...terms, separator: null });
  await applyAt(nodes[0]!, table, { batch: batches[0]!, isEdit: true });
  await applyAt(nodes[0]!, trieTable, { batch: accountsBatch(trieRowCount), isEdit: true });
  await untilHeld(nodes, trieTable);
  await untilHeld(nodes, table);
  await until(
    'the journal has it',
    async () => !!(await nodes[seat]!.tables.journal.input(table, 0)),
  );
  // A start moves each database's log into a table file, and the second batch fills the new logs.
  await nodes[seat]!.stop();
  await (await startAlone(false, genesisFile)).stop();
  const node = await startSeat(seat);
  await applyAt(nodes[0]!, table, { batch: batches[1]!, isEdit: true });
  await untilHeld(nodes, table);
  await untilJournalHasBatches(node);
  await node.blobs.putAll([utf8('two blobs'), utf8('in a pack')]);
  const outputs = { directory: join(directory, 'outputs'), blobs: node.blobs, bytesMax: 2 ** 20 };
  await (await openKeptOutputs({ ...outputs, isOpen: () => false })).put(table, table, table);
  await node.stop();
  // The log now ends with a flushed batch, as it does after a vote.
  await finishRestore(paths, node.rules.network, nativeKeys(devSeatSeed(seat)).publicKey);

  // These exist only for a while, or after events that take long.
  for (const [path, text] of Object.entries({
    [paths.pid]: '1\n',
    [paths.unused]: `${hex(table)}\n`,
    [paths.validator]: '{}\n',
    [paths.peers]: '\n',
    [paths.tableUsage]: '[]',
    [paths.refused]: `${'ab'.repeat(32)} ${'cd'.repeat(32)}\n`,
    [join(paths.scratch, 'run-old', 'input')]: 'input',
    [join(directory, 'blobs', 'draft', 'unfinished')]: 'blob',
    [join(directory, 'lanes', `${hex(table)}-${hex(table)}`)]: 'outcomes',
  })) {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, text);
  }
  fs.cpSync(directory, backup, { recursive: true });
}, 120_000);

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await machines.remove();
});

test('every file and every path of a node belongs to a known kind', async () => {
  expect(unknownFiles(backup)).toEqual([]);
  const resources = new URL('../../../../node/validator/runtime/resources.ts', import.meta.url);
  const folders = fs.readFileSync(resources, 'utf8').matchAll(/join\(directory, '([^']+)'/g);
  const named = Object.values(await operatorPaths(backup)).filter(
    (path) => typeof path === 'string',
  );
  const names = [
    ...named.map((path) => relative(backup, path)),
    ...[...folders].map(([, name]) => name!),
  ];
  expect(names).toContain('journal');
  expect(names.filter((name) => !fs.existsSync(join(backup, name)))).toEqual([
    restoringMark,
    resumeRequest,
  ]);

  const stray = join(backup, 'tables', 'new-kind');
  fs.writeFileSync(stray, '');
  onTestFinished(() => fs.rmSync(stray));
  expect(unknownFiles(backup), 'the twin').toEqual(['tables/new-kind']);
});

describe('with peers', () => {
  afterAll(() => Promise.all(nodes.map((node) => node.stop())));
  const fetchedFolders = ['tables', 'journal', 'blobs'];

  test.each(cases.filter(({ outcome }) => outcome === 'repaired'))(
    '$pattern is repaired after $damage',
    async ({ pattern, damage }) => {
      // The votes are never rolled back while other validators run.
      copyBackup(...fetchedFolders);
      damageFiles(pattern, damage);
      const node = await startSeat(seat);
      onTestFinished(() => node.stop());
      const isDatabase = /\.ldb|MANIFEST|CURRENT/.test(pattern);
      await untilJournalHasBatches(node);
      await untilHeld(nodes, table);
      for (const page of await pagesAt(node, table))
        expect(blobCid((await readBlobAt(node, table, page))!)).toEqual(page.cid);
      if (pattern.startsWith('tables/tries')) {
        const { root } = tablesAt(node).head(trieTable).get()!;
        const query = spanQuery(grains.rows);
        const wanted = { table: trieTable, root, queries: [query] };
        const view = await node.tables.openTrie(wanted, AbortSignal.timeout(30_000));
        expect(view?.pieces(query)).toHaveLength(trieRowCount);
        await untilHeld(nodes, trieTable);
      }
      if (isDatabase)
        expect(damageWarning(node)?.meaning).toContain(join(directory, dirname(pattern)));
    },
  );

  test('a journal gets an input that no peer had at first, also after a restart', async () => {
    copyBackup(...fetchedFolders);
    await Promise.all(nodes.map((node) => node.stop()));
    for (const folder of ['journal', 'blobs'])
      fs.rmSync(join(directory, folder), { recursive: true });
    fs.rmSync(join(machines.directoryOf(0), 'blobs'), { recursive: true });
    fs.rmSync(join(machines.directoryOf(0), 'journal'), { recursive: true });
    await startSeat(0);
    const { tables, stop } = await startSeat(seat);
    await until(
      'it has the records',
      async () => !!(await tables.journal.receipt(table, 1)),
      30_000,
    );
    expect([await tables.journal.input(table, 0), await tables.journal.input(table, 1)]).toEqual([
      null,
      null,
    ]);
    await nodes[seat]!.blobs.put(batches[0]!);
    await until('the hole is filled', async () => !!(await tables.journal.input(table, 0)), 30_000);
    await stop();
    await startSeat(1);
    await untilJournalHasBatches(await startSeat(seat));
  });
});

describe('without peers', () => {
  const remedies: Record<Remedy, (path: string) => unknown> = {
    'copy the backup': (path) => fs.copyFileSync(join(backup, relative(directory, path)), path),
    'delete it': (path) => fs.rmSync(path),
    'make a token': (path) => fs.promises.rm(path).then(() => makeKey(path)),
    'node restore': () => undefined,
  };

  test.each(cases.filter(({ outcome }) => outcome !== 'repaired'))(
    '$pattern after $damage: $outcome',
    async ({ pattern, damage, outcome }) => {
      copyBackup('.');
      const [file] = damageFiles(pattern, damage);
      const isRestore = typeof outcome === 'object' && outcome.remedy === 'node restore';
      if (typeof outcome === 'object') {
        const error = await startAlone().then(
          (started) => started.stop(),
          (reason) => reason,
        );
        const path = join(directory, isRestore ? 'store' : file!);
        expect(outcome.codes.split(' ')).toContain(error?.code);
        expect(error.message).toContain(path);
        await remedies[outcome.remedy](path);
      }
      const validator = await startAlone(isRestore);
      onTestFinished(validator.stop);
      expect(validator.restoringKey !== null, 'it signs nothing').toBe(isRestore);
      expect(logged.join()).not.toContain('cannot be locked');
      if (!isRestore) expect(await servedBatch(validator, 0)).toBe(hex(blobCid(batches[0]!)));
    },
  );

  test.each([
    ['journal/batches/*/0', (bytes: Buffer) => bytes.fill(0, 0, 1)],
    // Changes the value of the first record, which follows the summary.
    ['journal/*.ldb', (bytes: Buffer) => bytes.fill(0, 400, 420)],
  ])('a batch is still served if %s is damaged while the node runs', async (pattern, change) => {
    copyBackup('.');
    const validator = await startAlone();
    onTestFinished(validator.stop);
    expect(damageWarning(validator.node)).toBeNull();
    for (const file of filesOf(pattern)) changeFile(join(directory, file), change);
    expect(await servedBatch(validator, 0)).toBe(hex(blobCid(batches[0]!)));
    expect(damageWarning(validator.node)?.meaning).toContain(join(directory, 'journal'));
  });
});
