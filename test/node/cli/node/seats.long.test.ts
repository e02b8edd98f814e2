// Goal: an owner can request, transfer, rekey and give up a seat with commands. Each command reports
// when the change takes effect, or what is missing.
// Method: run the commands against the real API of a network with four seats and two newcomers.

import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { accountSend, accountShow } from '../../../../node/cli/account/account.ts';
import { nodeInit, nodeStatus } from '../../../../node/cli/node/node.ts';
import {
  nodeEntrust,
  nodeJoin,
  nodeLeave,
  nodeOffer,
  nodeRekey,
} from '../../../../node/cli/node/seat.ts';
import type { EpochView } from '../../../../node/client/http/http.ts';
import { createLibp2pNetwork } from '../../../../node/validator/network/network.ts';
import { readKey } from '../../../../node/validator/operator/keys.ts';
import { type AnwansiNode, startNode } from '../../../../node/validator/runtime/node.ts';
import { hex } from '../../../../protocol/bytes.ts';
import {
  devAccount,
  devGenesis,
  devSeatSeed,
} from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { ask, type Document, deviations } from '../../../support/nodes/api.ts';
import { startTestNetwork, type TestNetwork } from '../../../support/nodes/test-network.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-seats-'));
const commands = [
  ...[accountSend, accountShow, nodeInit, nodeStatus],
  ...[nodeOffer, nodeJoin, nodeLeave, nodeRekey, nodeEntrust],
];

async function served(epochMs: number) {
  const dev = devGenesis({
    seats: 4,
    nonce: randomBytes(32),
    timeMs: Date.now(),
    version: defaultRules,
  });
  // The commands predict an epoch assuming that every seat is heard in each one, which takes enough
  // blocks.
  const parameters = { ...dev.parameters, heartbeatMs: 200 };
  return startTestNetwork({
    kept: {
      genesis: { ...dev, parameters, epochMs, leastBond: epochMs === 0 ? 0n : 1_000n },
      directory: mkdtempSync(join(folder, 'network-')),
    },
  });
}

let network: TestNetwork;
const newcomers: AnwansiNode[] = [];
beforeAll(async () => {
  network = await served(12_000);
  for (const name of ['owner', 'other'])
    writeFileSync(join(folder, `${name}.key`), `${hex(randomBytes(32))}\n`, { mode: 0o600 });
  writeFileSync(join(folder, 'seat0.key'), `${hex(devSeatSeed(0))}\n`, { mode: 0o600 });
  for (const name of ['a', 'b']) newcomers.push(await startNewcomer(name));
});
let stopped: Promise<void> | undefined;
const stopNetwork = (): Promise<void> =>
  (stopped ??= (async () => {
    for (const node of newcomers) await node.stop();
    await network?.stop();
  })());
afterAll(async () => {
  await stopNetwork();
  rmSync(folder, { recursive: true, force: true });
});

/** Starts a newcomer's node. A seat without a running node would be removed at an unpredictable time. */
async function startNewcomer(name: string): Promise<AnwansiNode> {
  await run(`node init --data-dir ${name}`, null);
  const paths = await operatorPaths(join(folder, name));
  const { genesis, executor, hosts } = network;
  const host = await createLibp2pNetwork({
    network: network.network,
    privateKeySeed: randomBytes(32),
  });
  const node = await startNode({
    ...{ genesis, executor, network: host, seat: null, fault: null, blobQuotaBytes: 2 ** 30 },
    keys: nativeKeys(await readKey(paths, paths.seatKey)),
    directory: mkdtempSync(join(folder, 'newcomer-')),
  });
  for (const other of hosts) await host.dial(other.addresses()[0]!);
  return node;
}

const run = (words: string, url: string | null = network.url) =>
  runWords(commands, [...words.split(' '), ...(url === null ? [] : ['--api', url])], {
    directory: folder,
  });
/** Runs a command that must succeed, and returns its JSON data. */
async function done(words: string) {
  const ended = await run(`${words} --json`);
  expect(ended.exitCode, ended.err + ended.out).toBe(0);
  return ended.document.data;
}
async function until(isSo: (epoch: EpochView) => boolean): Promise<EpochView> {
  for (let round = 0; round < 600; round++) {
    const { epoch } = await done('node status');
    if (isSo(epoch)) return epoch;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error('it does not come to that');
}

test('a seat can be requested, transferred, rekeyed and given up', async () => {
  const poor = await run('node join --data-dir a --key-file owner.key');
  expect([poor.exitCode, poor.err]).toEqual([2, expect.stringContaining('TRANSACTION_TOKENS')]);
  const { key: owner } = await done('account show --key-file owner.key');
  await done(`account send --to ${owner} --tokens 9000`);
  const low = await run('node join --data-dir a --key-file owner.key --bond 999');
  expect([low.exitCode, low.err]).toEqual([2, expect.stringContaining('SEAT_BOND_TOO_LOW')]);

  await until(({ number }) => number > 0);
  const short = await run('node join --data-dir a --key-file owner.key --bond 9000');
  expect(short.err).toContain('has 9000 tokens and needs 9005');
  // The owner does not need the validator's key, and the validator does not need the owner's.
  await done(`node offer --data-dir a --owner 0x${owner.toUpperCase()}`);
  const taken = await run('node join --offer offer.json --key-file other.key');
  expect([taken.exitCode, taken.err]).toEqual([2, expect.stringContaining(`for account ${owner}`)]);
  const offer = readFileSync(join(folder, 'offer.json'), 'utf8');
  writeFileSync(
    join(folder, 'changed.json'),
    offer.replace(/("consent": ")\w{16}/, `$1${'0'.repeat(16)}`),
  );
  expect((await run('node join --offer changed.json --key-file owner.key')).err).toContain(
    'signature is wrong',
  );
  const joined = await done('node join --offer offer.json --key-file owner.key --bond 2000');
  const { key, joins } = joined;
  expect(joined).toMatchObject({
    owner,
    bond: '2000',
    price: '5',
    joins: { epoch: expect.any(Number) },
  });
  const again = await run('node join --data-dir a --key-file owner.key');
  expect([again.exitCode, again.err]).toEqual([2, expect.stringContaining('SEAT_KEY_USED')]);
  expect(await done(`account show ${owner}`)).toMatchObject({ owns: [{ key, bond: '2000' }] });
  const seated = await until(({ seats }) => seats[4]?.seat === 4);
  expect([seated.number, seated.seats[4]!.key]).toEqual([joins.epoch, key]);
  expect(await done(`account show ${owner}`)).toMatchObject({ tokens: '6995', seats: [4] });

  const { key: other } = await done('account show --key-file other.key');
  await done(`account send --to ${other} --tokens 100`);
  await done(`node entrust --key-file owner.key --to ${other}`);
  const lost = await run('node rekey --data-dir b --seat 4 --key-file owner.key');
  expect([lost.exitCode, lost.err]).toEqual([7, expect.stringContaining('SEAT_OF_ANOTHER')]);
  const none = await run('node rekey --data-dir b --key-file owner.key');
  expect([none.exitCode, none.err]).toEqual([3, expect.stringContaining('owns no seat')]);
  for (const words of ['--replace-keys --bond 1000', '--seat 4'])
    expect((await run(`node join --data-dir b ${words}`)).err).toContain('USAGE');
  const renewed = await done('node join --replace-keys --data-dir b --key-file other.key');
  expect(renewed).toMatchObject({ replaced: key, joins: { epoch: expect.any(Number) } });
  const after = await until(({ seats }) => seats[4]?.key === renewed.key);
  expect(after.number).toBe(renewed.joins.epoch);

  const left = await done('node leave --data-dir b --key-file other.key');
  expect(left).toMatchObject({ key: renewed.key, leaves: { epoch: expect.any(Number) } });
  expect((await until(({ seats }) => seats.length === 4)).number).toBe(left.leaves.epoch);
  expect(left.returns.epoch).toBe(left.leaves.epoch + 2);
  expect((await run('account show --key-file other.key')).out).toContain(
    `bond     2000 for seat ${renewed.key.slice(0, 12)}, which has left: back with epoch ${left.returns.epoch},`,
  );
  const gone = await run('node leave --data-dir b --key-file other.key');
  expect([gone.exitCode, gone.err]).toEqual([3, expect.stringContaining('SEAT_UNKNOWN')]);
});

test('a genesis seat is owned by its own key, and the last four seats cannot leave', async () => {
  const poor = await run('node leave --seat 0 --key-file seat0.key');
  const [, advice] = /anwansi (account send --to \w{64} --tokens \d+) /.exec(poor.err) ?? [];
  expect([poor.exitCode, advice], poor.err).toEqual([2, expect.any(String)]);
  await done(advice!);
  const { leaves } = await done('node leave --seat 0 --key-file seat0.key');
  expect(leaves).toEqual({ epoch: null, time: null });
  const shown = await run('node status');
  // The command may run after an epoch's time is up but before the block that starts the next one.
  expect(shown.out).toMatch(/^epoch +\d+, the next one begins (in about|any moment)/m);
  expect(shown.out).toMatch(/^0 .*\(this node\) +its own key +0 +ends once another seat joins$/m);
});

test('the epoch and account responses match the OpenAPI document', async () => {
  const document = (await (await ask(network.app, '/openapi.json')).json()) as Document;
  for (const path of ['/v1/epoch', `/v1/accounts/${hex(devAccount(0).publicKey)}`]) {
    const response = await ask(network.app, path);
    expect([response.status, await deviations(document, 'GET', path, response)]).toEqual([200, []]);
  }
});

test('on a network with fixed seats, each seat command fails with SEATS_FIXED', async () => {
  // On a busy machine, one thread is not enough for the ten nodes of two networks.
  await stopNetwork();
  const fixed = await served(0);
  try {
    for (const words of ['join', 'leave', 'rekey', `entrust --to dev1`]) {
      const refused = await run(`node ${words} --data-dir a`, fixed.url);
      expect([refused.exitCode, refused.err]).toEqual([2, expect.stringContaining('SEATS_FIXED')]);
    }
    const { out } = await run('node status', fixed.url);
    expect(out).not.toMatch(/^epoch/m);
  } finally {
    await fixed.stop();
  }
});
