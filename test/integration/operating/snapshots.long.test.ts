// Goal: a real node joins from a snapshot despite a lying peer and a kill during the download, and then
// does everything that a validator does. Files, pruning and the restore of a validator work as documented.
// Method: four processes with a short heartbeat, running jobs and table transitions. The newcomer first knows
// only two peers of the test: one alters every piece, and one stalls before the last piece.
import { randomBytes } from 'node:crypto';
import { appendFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { poll } from '../../../node/base/async.ts';
import { allCommands } from '../../../node/cli/commands.ts';
import { createLibp2pNetwork } from '../../../node/validator/network/network.ts';
import { hex } from '../../../protocol/bytes.ts';
import { ignore } from '../../../protocol/errors.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { snapshotRequestCodec } from '../../../protocol/snapshot/wire.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Fleet, inspect, startFleet } from '../../support/nodes/process-network.ts';

const msMax = 300_000;
const bank = join(packageRoot, 'programs/tables/bank');
let fleet: Fleet;
let oldJob: string;

async function until(machine: number, isSo: () => unknown): Promise<void> {
  const check = () =>
    Promise.resolve(isSo()).then(
      (found) => found || undefined,
      () => undefined,
    );
  const found = await poll(check, { intervalMs: 200, timeoutMs: 150_000 });
  if (found === undefined) throw new Error(`never: ${isSo}\n${fleet.log(machine).slice(-3_000)}`);
}
async function run(words: string, machine?: number) {
  const api = machine === undefined ? [] : ['--api', fleet.client(machine).url];
  const ended = await runWords(await allCommands(), [...words.split(' '), '--json', ...api], {
    directory: fleet.layout.root,
  });
  expect(ended.exitCode, ended.err + ended.out).toBe(0);
  return ended.document.data;
}
const status = (machine: number) => fleet.client(machine).status();
async function settledJob(machine: number): Promise<string> {
  const id = await fleet.submit(machine, 1);
  await until(machine, async () => (await fleet.client(machine).job(id)).state === 'settled');
  return id;
}
async function votes(machine: number): Promise<boolean> {
  const { seat } = await status(machine);
  const { data } = await fleet.client(0).blocks({ limit: 2 });
  return data.some(({ header, signers }) => header.proposer === seat || signers?.includes(seat!));
}

beforeAll(async () => {
  // A node skips to a snapshot only if it lacks hundreds of blocks.
  const parameters = { heartbeatMs: 200 };
  fleet = await startFleet(4, { parameters, epochMs: 10_000, to: 10_000 });
  for (const height of [150, 300])
    await until(0, async () => (await status(0)).final.height > height);
  oldJob = await settledJob(0);
  // Enough pages that every seat holds some.
  const rows = Array.from(
    { length: 12_000 },
    (_, at) => `acct-${String(at).padStart(4, '0')},east,90000`,
  );
  await writeFile(join(fleet.layout.root, 'accounts.csv'), ['id,branch,cents', ...rows].join('\n'));
  await run('table create bank --from accounts.csv --key id', 0);
});
afterAll(() => fleet?.remove(), msMax);

/** A peer that passes on the snapshot of seat 0, and nothing else. */
async function relayingPeer(
  change: (kind: string, bytes: Uint8Array) => Uint8Array,
): Promise<string> {
  const peer = await createLibp2pNetwork({
    network: networkId(fleet.layout.genesis),
    privateKeySeed: randomBytes(32),
  });
  await peer.start({
    judge: () => ignore('POOL_FULL'),
    heard: () => undefined,
    answer: async (_, body) =>
      change(snapshotRequestCodec.decode(body).kind, await fleet.client(0).snapshot(body)),
  });
  onTestFinished(peer.stop);
  return peer.addresses()[0]!;
}

// This comes first: with five seats and such short epochs, the restored seat would be removed as silent.
test('a node that prunes exports a file that can be imported, and a validator is restored', async () => {
  await fleet.kill(1);
  await appendFile(fleet.machines[1]!.paths.config, '\n[history]\nkeep_days = 0.001\n');
  await fleet.start(1);
  await until(1, () =>
    fleet
      .client(1)
      .block(100)
      .then(
        () => false,
        ({ code }) => code === 'HISTORY_NOT_KEPT',
      ),
  );
  expect((await status(0)).historyStart).toBeUndefined();
  const exported = await run('node export chain.snapshot', 1);
  expect(
    await run('node import chain.snapshot --genesis genesis.cbor --data-dir imported'),
  ).toEqual(exported);

  await fleet.kill(2);
  await fleet.startWith(2, ['node', 'restore']);
  expect((await readdir(fleet.machines[2]!.directory)).join()).toContain('store.before-restore');
  await fleet.kill(2);
  await fleet.startWith(2, ['node', 'restore']);
  expect(
    (await readdir(fleet.machines[2]!.directory)).join().match(/before-restore/g),
  ).toHaveLength(1);
  // An ordinary start must not cut the wait short.
  await fleet.kill(2);
  await fleet.start(2);
  await until(2, async () => (await status(2)).historyStart);
  expect(await status(2)).toMatchObject({ seat: null, warnings: [{ code: 'NODE_RESTORING' }] });
  await until(2, () => votes(2));
});

test('a node joins from a snapshot, takes a seat, votes, holds pages and issues receipts', async () => {
  let isOver = false;
  const working = (async () => {
    for (let round = 0; !isOver && round < 40; round++)
      await Promise.all([
        settledJob(0),
        run(`table apply bank ${bank}/transfers.jsonl --refusals /dev/null`, 0),
      ]);
  })();
  working.catch(() => undefined);
  let hasStalled = false;
  const liar = await relayingPeer((kind, bytes) =>
    kind === 'manifest' ? bytes : bytes.with(-1, bytes.at(-1)! ^ 1),
  );
  const stalling = await relayingPeer((kind, bytes) => {
    hasStalled ||= kind === 'history';
    return kind === 'history' ? new Uint8Array(0) : bytes;
  });
  const start = (peer: string) => [
    'node',
    'start',
    '--genesis',
    fleet.layout.genesisFile,
    '--peer',
    liar,
    '--peer',
    peer,
  ];
  const newcomer = await fleet.add(
    (directory) => run(`node init --data-dir ${directory}`),
    start(stalling),
  );
  await until(newcomer, () => hasStalled && fleet.log(newcomer).includes('invalid piece'));
  expect(await status(newcomer)).toMatchObject({ sync: 'syncing', snapshot: { percent: 100 } });
  await fleet.kill(newcomer);
  await fleet.startWith(newcomer, start(fleet.machines[0]!.address));
  await until(
    newcomer,
    async () =>
      (await status(newcomer)).historyStart! > 256 && (await status(newcomer)).sync === 'synced',
  );
  expect(fleet.log(newcomer)).toContain('resuming the download');
  const client = fleet.client(newcomer);
  for (const lookup of [
    () => client.block(5),
    () => client.job('ab'.repeat(32)),
    () => client.receipt(oldJob),
  ])
    await expect(lookup()).rejects.toMatchObject({ code: 'HISTORY_NOT_KEPT' });
  await expect(client.block(99_999)).rejects.toMatchObject({ code: 'API_BLOCK_UNKNOWN' });

  const { directory } = fleet.machines[newcomer]!;
  await writeFile(join(fleet.layout.root, 'owner.key'), hex(devAccountSeed(5)), { mode: 0o600 });
  await run(`node join --data-dir ${directory} --key-file owner.key`, newcomer);
  await until(newcomer, () => votes(newcomer));
  isOver = true;
  await working;
  await run(`job receipt ${await settledJob(newcomer)} --out new.receipt`, newcomer);
  expect(await run('verify new.receipt --trust trust.json')).toMatchObject({
    verdict: 'verified',
  });
  await until(newcomer, async () => {
    const { seat } = await status(newcomer);
    const { holdings } = await run('table status bank', 0);
    const own = holdings.find((one: { seat: number }) => one.seat === seat);
    return own.due > 0 && own.held === own.due;
  });
  await fleet.stop();
  expect(await inspect(fleet)).toMatchObject({ doubles: [], forks: [] });
});
