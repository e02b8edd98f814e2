// Goal: owners change limits, require admission and expel a validator from the command line, and see the votes.
// Method: the real commands on one embedded network of four seats, over its API.

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { hex } from '../../../protocol/bytes.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

async function startOwners() {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-motions-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const dev = devGenesis({
    seats: 4,
    nonce: randomBytes(32),
    timeMs: Date.now(),
    version: defaultRules,
  });
  const accounts = dev.seats.map(({ publicKey }) => ({ key: publicKey, tokens: 10_000n }));
  const network = await startTestNetwork({
    kept: {
      genesis: { ...dev, accounts, epochMs: 3_600_000, leastBond: 100n },
      directory: mkdtempSync(join(directory, 'network-')),
    },
  });
  onTestFinished(() => network.stop());
  const node = network.nodes[3]!;
  const { url } = await network.serve({ node });
  for (const seat of [...dev.seats.keys(), 8])
    writeFileSync(join(directory, `${seat}.key`), `${hex(devSeatSeed(seat))}\n`, { mode: 0o600 });
  const prints = async (line: string, text: RegExp) => {
    const words = `node ${line} --api ${url}`.split(' ');
    const { out, err } = await runWords(await commandsFor(words), words, { directory });
    expect(out + err).toMatch(text);
  };
  return { prints, key: hex(dev.seats[3]!.publicKey) };
}

test('three of four owners expel an admitted key', async () => {
  const { prints } = await startOwners();
  const key = hex(nativeKeys(devSeatSeed(9)).publicKey);
  for (const owner of [0, 1, 2])
    await prints(`require-admission --key-file ${owner}.key`, /admission/);
  await prints(`admit ${key} --key-file 3.key`, /1 of/);
  await prints(`expel ${key.slice(0, 8)} --key-file 0.key`, /1 of the 3 votes/);
  await prints(`expel ${key} --key-file 1.key --json`, /"passed": ?false,\s*"refused": ?false/);
  await prints('status', new RegExp(`2 of 3 for .anwansi node expel ${key}`));
  await prints(`expel ${key} --key-file 2.key`, /is expelled: it has lost its admissions/);
  await prints(`expel ${key} --key-file 3.key`, /SEAT_UNKNOWN/);
});

test('three of four owners issue tokens, once', async () => {
  const { prints, key } = await startOwners();
  const vote = (flags: string, text: RegExp, owner = 0) =>
    prints(`vote ${flags} --key-file ${owner}.key`, text);
  const issue = `--issue 1,000 --to ${key}`;
  await vote(issue, new RegExp(`missing --number.*--number 1 --issue 1000 --to ${key}`, 's'));
  await vote('--number 1 --issue 5', /--issue and --to belong together/);
  await vote(`--number 1 ${issue} --least-fee 2`, /exactly one change/);
  await vote('--number 1 --table-bytes 1GB', /MOTION_BOUNDS .* 64 GiB, and can only be raised/);
  await vote('--number 1 --least-fee 0', /MOTION_BOUNDS .* from 1 to 256.*was not applied/s);
  await vote(`--number 1 --issue ${2n ** 64n - 1n} --to ${key}`, /MOTION_BOUNDS .* at most/);
  await vote(`--number 2 ${issue}`, /MOTION_NUMBER motion 2 was not open yet/);
  await vote(`--number 1 ${issue}`, /1 of the 3 votes/);
  await vote(`--number 1 ${issue} --json`, /"passed": ?false,\s*"seats": ?2/, 1);
  await prints('vote', /2 for `anwansi node vote --number 1 --issue 1000/);
  for (const owner of [2, 3, 0]) await vote(`--number 1 ${issue}`, /, has passed/, owner);
  await vote('--number 1 --least-fee 2', /MOTION_NUMBER motion 1 has already passed/);
  await prints('vote', /issued +1,000 tokens.*number 2.*motion number 1, kind "issue"/s);
});

test('three of four owners require admission, and expel the fourth', async () => {
  const { prints, key } = await startOwners();
  await prints('expel 3 --key-file 0.key', /must run: anwansi node require-admission/);
  await prints('require-admission --key-file 0.key', /1 of the 3 votes/);
  await prints('require-admission --key-file 1.key --json', /"passed": ?false/);
  await prints('status', /2 of 3 for `anwansi node require-admission`/);
  await prints('require-admission --key-file 2.key', /new validators need admission/);
  await prints(`expel ${'ab'.repeat(32)} --key-file 0.key`, /SEAT_UNKNOWN.*safe to repeat/s);
  // An account without a seat has no vote, so it can only have its own node refuse the key.
  const newcomer = hex(nativeKeys(devSeatSeed(9)).publicKey);
  await prints(`admit ${newcomer} --key-file 3.key`, /1 of/);
  await prints(`expel ${newcomer} --key-file 8.key`, /no vote on it.*computer of each node/s);
  await prints('expel 3 --key-file 0.key', /1 of the 3 votes/);
  await prints(`expel ${key.slice(0, 8)} --key-file 1.key`, /2 of the 3 votes/);
  await prints('status', new RegExp(`2 of 3 for .anwansi node expel ${key}`));
  await prints(`expel ${key} --key-file 2.key`, /is expelled, and ends once another seat joins/);
  await prints('status', /expelled; ends once another seat joins/);
  await prints('doctor', /WARN +seat: this node was expelled/);
  await prints('expel 0 --key-file 3.key', /owns no seat that can vote/);
  await prints('leave --seat 3 --key-file 3.key', /SEAT_EXPELLED/);
});
