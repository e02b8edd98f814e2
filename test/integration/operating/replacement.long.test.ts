// Goal: when each of seven validators is replaced by a new computer with new keys while jobs run, no
// acknowledged job is lost, and receipts from all epochs verify against the first checkpoint.
// Method: run real processes with ten-second epochs. Every second validator is killed and its seat gets
// new keys. The rest leave after a new one has joined. Fetch each job's receipt as it settles.
import { readFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../../node/base/async.ts';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { accountSend } from '../../../node/cli/account/account.ts';
import { nodeInit } from '../../../node/cli/node/node.ts';
import { nodeJoin, nodeLeave } from '../../../node/cli/node/seat.ts';
import { hex } from '../../../protocol/bytes.ts';
import { auditReceipt, concludeAudit, parseReceipt, parseTrust } from '../../../protocol/verify.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { rounds } from '../../support/effort.ts';
import { type Fleet, inspect, startFleet } from '../../support/nodes/process-network.ts';
import { rendered } from '../../support/receipt/scene.ts';

const seats = rounds(7, 4);
const timeLimit = { timeout: 180_000, interval: 500 };

async function run(words: string) {
  const commands = [accountSend, nodeInit, nodeJoin, nodeLeave];
  const ended = await runWords(commands, [...words.split(' '), '--json']);
  expect(ended.exitCode, `${words}: ${ended.err}${ended.out}`).toBe(0);
  return ended.document.data;
}

async function votingKeys(fleet: Fleet, machine: number): Promise<readonly string[]> {
  const epoch = await fleet.client(machine).epoch();
  return epoch.seats.flatMap(({ seat, key }) => (seat === null ? [] : [key]));
}

/** Replaces a validator from the genesis, and returns the key that votes in its place. */
async function replace(fleet: Fleet, old: number, peer: number): Promise<string> {
  const { genesis, genesisFile } = fleet.layout;
  const oldKey = hex(genesis.seats[old]!.publicKey);
  await run(`account send --to ${oldKey} --tokens 2000 --api ${fleet.client(peer).url}`);
  const start = `node start --genesis ${genesisFile} --peer 127.0.0.1:${fleet.machines[peer]!.ports.network}`;
  const added = await fleet.add(
    (folder) => run(`node init --data-dir ${folder}`),
    start.split(' '),
  );
  const owner = `--data-dir ${fleet.machines[added]!.directory} --key-file ${fleet.machines[old]!.paths.seatKey}`;
  const isLost = old % 2 === 0;
  const { key } = await run(`node join ${isLost ? '--replace-keys ' : ''}${owner}`);
  if (isLost) await fleet.kill(old);
  await expect.poll(() => votingKeys(fleet, added), timeLimit).toContain(key);
  if (!isLost) await run(`node leave --seat ${oldKey} ${owner}`);
  await expect.poll(() => votingKeys(fleet, added), timeLimit).not.toContain(oldKey);
  await fleet.kill(old);
  return key;
}

/** Submits jobs to a node until `work` completes, and returns their receipts. */
async function jobsDuring(
  fleet: Fleet,
  machine: number,
  work: Promise<unknown>,
): Promise<Uint8Array[]> {
  const client = fleet.client(machine);
  // A node issues only a few receipts at a time.
  let issuing: Promise<unknown> = Promise.resolve();
  const receiptOf = async (id: string): Promise<Uint8Array> => {
    await expect.poll(async () => (await client.job(id)).state, timeLimit).toBe('settled');
    const receipt = issuing.then(() => client.receipt(id));
    issuing = receipt;
    return receipt;
  };
  const receipts: Promise<Uint8Array>[] = [];
  const done = work.then(() => true);
  do {
    const receipt = fleet.submit(machine, 1 + (receipts.length % 9)).then(receiptOf);
    receipt.catch(() => undefined); // The error is rethrown below.
    receipts.push(receipt);
  } while (!(await Promise.race([done, wait(1_500)])));
  return Promise.all(receipts);
}

test('all validators are replaced one after another while jobs run', async () => {
  const fleet = await startFleet(seats, { epochMs: 10_000, to: 10_000 });
  onTestFinished(fleet.remove, 60_000);
  const first = parseTrust(await readFile(fleet.layout.trustFile, 'utf8'));
  const [keys, receipts]: [string[], Uint8Array[]] = [[], []];
  for (let old = 0; old < seats; old++) {
    const youngest = fleet.machines.length - 1;
    const replaced = replace(fleet, old, youngest).then((key) => keys.push(key));
    receipts.push(...(await jobsDuring(fleet, youngest, replaced)));
  }
  const last = fleet.machines.at(-1)!;
  receipts.push(...(await jobsDuring(fleet, last.seat, wait(3_000))));
  expect((await votingKeys(fleet, last.seat)).toSorted()).toEqual(keys.toSorted());
  await fleet.stop();

  const renewed = parseTrust(await readFile(last.paths.trust, 'utf8'));
  const changes = renewed.renewed?.changes.length;
  expect(changes).toBeGreaterThanOrEqual(seats);
  for (const trust of [first, { ...renewed, policy: first.policy }])
    for (const bytes of receipts) {
      const { verdict, code } = concludeAudit(
        auditReceipt(bytes, trust, { suite: nativeSuite }),
        rendered,
      );
      expect([verdict, code]).toEqual(['verified', null]);
    }
  const epochs = new Set(receipts.map((bytes) => parseReceipt(bytes).final.epoch)).size;
  const { doubles, forks, votes } = await inspect(fleet);
  console.info({ jobs: receipts.length, epochs, changes, votes });
  expect(epochs).toBeGreaterThanOrEqual(2 * seats);
  expect({ doubles, forks }).toEqual({ doubles: [], forks: [] });
});
