// Goal: a network of real processes changes its validators while running. A new validator joins and
// votes, an original one leaves, a lost computer is replaced, and every acknowledged job settles.
// Method: run four processes with ten-second epochs and submit jobs continuously. Run each command of
// docs/operating/joining-and-leaving.md unchanged, then compare the nodes' stores.
import { randomBytes } from 'node:crypto';
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { accountSend, accountShow } from '../../../node/cli/account/account.ts';
import { nodeInit, nodeStatus } from '../../../node/cli/node/node.ts';
import {
  nodeEntrust,
  nodeJoin,
  nodeLeave,
  nodeOffer,
  nodeRekey,
} from '../../../node/cli/node/seat.ts';
import { nodeStart } from '../../../node/cli/node/start.ts';
import type { EpochView } from '../../../node/client/http/http.ts';
import { hex } from '../../../protocol/bytes.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { commandsOf } from '../../support/manual/page.ts';
import { type Fleet, inspect, startFleet } from '../../support/nodes/process-network.ts';

const msMax = 170_000;
const epochMs = 10_000;
const commands = [
  ...[accountSend, accountShow, nodeInit, nodeStatus],
  ...[nodeEntrust, nodeJoin, nodeLeave, nodeOffer, nodeRekey],
];

const lines = commandsOf('docs/operating/joining-and-leaving.md', 'seats').map(({ text }) => text);
const used = new Set<string>();
/** The line on the page that starts with `command`. */
function lineOf(command: string): string {
  const found = lines.filter((line) => `${line} `.startsWith(`anwansi ${command} `));
  expect(found, command).toHaveLength(1);
  used.add(found[0]!);
  return found[0]!.slice('anwansi '.length);
}

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startFleet(4, { epochMs, to: 10_000 });
});
afterAll(() => fleet?.remove(), msMax);

/** Runs a command on a node's computer. The seat commands find the API in the node's settings. */
async function on(machine: number, words: string, folder = 'one') {
  const { directory } = fleet.machines[machine]!;
  const api = /^(account|node status)/.test(words) ? ['--api', fleet.client(machine).url] : [];
  const ended = await runWords(commands, [...words.split(' '), '--json', ...api], {
    directory: join(fleet.layout.root, folder),
    environment: { ANWANSI_DATA_DIR: directory },
  });
  expect(ended.exitCode, ended.err + ended.out).toBe(0);
  return ended.document.data;
}

/** Sets up another node as the page describes. */
function another(): Promise<number> {
  const [, address] = /^\/ip4\/([\d.]+)\/tcp\/\d+/.exec(fleet.layout.seats[0]!.address)!;
  const peer = `${address}:${fleet.layout.seats[0]!.ports.network}`;
  const start = lineOf('node start').replace('192.0.2.1:26920', peer);
  return fleet.add(async (directory) => {
    const environment = { ANWANSI_DATA_DIR: directory };
    const made = await runWords(commands, lineOf('node init').split(' '), { environment });
    expect(made.exitCode, made.err).toBe(0);
  }, start.split(' '));
}

/** Asserts that a key that could get a seat is locked even before it has one. */
async function refuseCopy(machine: number): Promise<void> {
  const copy = join(fleet.layout.root, 'copy');
  await cp(join(fleet.machines[machine]!.directory, 'keys'), join(copy, 'keys'), {
    recursive: true,
  });
  const words = `node start --data-dir ${copy} --genesis ${fleet.layout.genesisFile}`;
  const free = '--listen 127.0.0.1:0 --api-port 0 --metrics-port 0';
  const { exitCode, err } = await runWords([nodeStart], `${words} ${free}`.split(' '));
  expect([exitCode, err]).toEqual([7, expect.stringContaining('KEY_LOCKED')]);
}

async function until(machine: number, isSo: (epoch: EpochView) => boolean): Promise<EpochView> {
  for (let round = 0; round < 120; round++) {
    const epoch = await fleet.client(machine).epoch();
    if (isSo(epoch)) return epoch;
    await wait(500);
  }
  throw new Error(`it does not come to that:\n${fleet.log(machine).slice(-2_000)}`);
}
const numberOf = ({ seats }: EpochView, key: string): number | null =>
  seats.find((one) => one.key === key)?.seat ?? null;
/** The keys that signed the certificates of the latest blocks of this epoch. */
async function signers(machine: number): Promise<ReadonlySet<string>> {
  const client = fleet.client(machine);
  const { seats, number } = await client.epoch();
  const { data } = await client.blocks({ limit: 10 });
  const numbers = data.flatMap(({ header, signers: all }) =>
    header.epoch === number ? (all ?? []) : [],
  );
  return new Set(numbers.map((seat) => seats.find((one) => one.seat === seat)!.key));
}

test('validators join, leave and are replaced while jobs run, and no job is lost', async () => {
  // Two owners, each with a folder for the key.
  for (const owner of ['one', 'other']) {
    const folder = join(fleet.layout.root, owner);
    await mkdir(folder);
    await writeFile(join(folder, 'owner.key'), `${hex(randomBytes(32))}\n`, { mode: 0o600 });
  }
  const jobs: string[] = [];
  let isOver = false;
  // Alternate between the two nodes that stay.
  const submitting = (async () => {
    for (let turn = 0; !isOver && turn < 60; turn++) {
      jobs.push(await fleet.submit(turn % 2 === 0 ? 0 : 3, turn % 10));
      await wait(1_500);
    }
  })();
  submitting.catch(() => undefined);

  const [one, other] = await Promise.all(
    ['one', 'other'].map((folder) => on(0, 'account show --key-file owner.key', folder)),
  );
  for (const { key } of [one, other]) await on(0, `account send --to ${key} --tokens 1100`);
  const keys = fleet.layout.genesis.seats.map(({ publicKey }) => hex(publicKey));
  for (const seat of [1, 2]) await on(0, `account send --to ${keys[seat]} --tokens 100`);
  // A seat can be recovered after a loss if its owner key is kept elsewhere.
  await on(2, lineOf('node entrust').replace('2f…', other.key));

  const fifth = await another();
  await refuseCopy(fifth);
  await on(fifth, lineOf('node offer').replace('2f…', one.key));
  const joined = await on(fifth, lineOf('node join'));
  const seated = await until(fifth, (epoch) => numberOf(epoch, joined.key) !== null);
  expect(seated.number).toBe(joined.joins.epoch);
  await expect.poll(() => signers(0), { timeout: epochMs }).toContain(joined.key);
  const log = () => fleet.log(fifth);
  await expect.poll(log, { timeout: epochMs }).toContain('this node votes with its seat');

  // Start the spare before the loss, because a seat that is silent for a whole epoch (here ten
  // seconds) gives way to the new validator.
  const spare = await another();
  await until(spare, ({ number }) => number >= seated.number);
  await fleet.kill(2);
  await rm(fleet.machines[2]!.directory, { recursive: true });
  const renewed = await on(spare, lineOf('node rekey'), 'other');
  expect(renewed.replaced).toBe(keys[2]);
  const left = await on(1, 'node leave');
  const changed = await until(spare, (epoch) => numberOf(epoch, renewed.key) !== null);
  expect(changed.number).toBe(renewed.joins.epoch);
  const last = await until(spare, (epoch) => numberOf(epoch, left.key) === null);
  expect(last.number).toBe(left.leaves.epoch);
  await fleet.kill(1);
  const now = [keys[0]!, keys[3]!, joined.key, renewed.key].sort();
  const voting = last.seats.filter(({ seat }) => seat !== null).map(({ key }) => key);
  expect(voting.sort()).toEqual(now);
  await expect.poll(() => signers(0), { timeout: epochMs }).toContain(renewed.key);

  // Only four seats are left, so none can leave until another joins.
  const { leaves } = await on(fifth, lineOf('node leave'));
  expect(leaves).toEqual({ epoch: null, time: null });
  const { epoch } = await on(fifth, lineOf('node status'));
  expect(epoch.state).toBe('leaving');
  expect([...used].sort(), 'every command of the page').toEqual([...new Set(lines)].sort());

  isOver = true;
  await submitting;
  expect(jobs.length).toBeGreaterThan(10);
  const states = async () =>
    Promise.all(jobs.map(async (id) => (await fleet.client(spare).job(id)).state));
  await expect
    .poll(states, { timeout: 40_000, interval: 1_000 })
    .toEqual(jobs.map(() => 'settled'));

  await fleet.stop();
  // No key was mistaken for another seat's key when the seats were renumbered.
  for (const { seat } of fleet.machines)
    expect(fleet.log(seat)).not.toContain('KEY_SIGNS_ELSEWHERE');
  const machines = fleet.machines.filter(({ seat }) => seat !== 2);
  const { doubles, forks, votes } = await inspect({ layout: fleet.layout, machines });
  expect({ doubles, forks }).toEqual({ doubles: [], forks: [] });
  expect(votes).toBeGreaterThan(100);
});
