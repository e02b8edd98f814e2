// Goal: a job pays what was quoted, including its combines. A new validator joins once a
// quorum has admitted it. A forged proof gets its signers slashed, and a genuine proof does not.
// Method: the real commands on one embedded network of four seats, over its API.
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { accountSend, accountShow } from '../../../node/cli/account/account.ts';
import { jobShow } from '../../../node/cli/job/job.ts';
import { quote } from '../../../node/cli/job/quote.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { genesisNew } from '../../../node/cli/network/genesis.ts';
import { nodeInit, nodeStatus } from '../../../node/cli/node/node.ts';
import { nodeAccuse, nodeAdmit, nodeJoin } from '../../../node/cli/node/seat.ts';
import { stateGet } from '../../../node/cli/state/state.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { hex } from '../../../protocol/bytes.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import { genesisCodec, networkId } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { parseStateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-paid-'));
const seats = [0, 1, 2, 3];
const keyOf = (seat: number): string => hex(nativeKeys(devSeatSeed(seat)).publicKey);
let network: TestNetwork;

const commands = [
  ...[accountSend, accountShow, genesisNew, jobShow, nodeInit, nodeStatus, nodeAccuse, nodeAdmit],
  ...[nodeJoin, quote, runOn(async () => network), stateGet, verify],
];
const here = (words: string) => runWords(commands, words.split(' '), { directory: folder });
const there = (words: string) => here(`${words} --api ${network.url}`);
async function done(words: string, run = there) {
  const ended = await run(`${words} --json`);
  expect(ended.exitCode, ended.err + ended.out).toBe(0);
  return ended.document.data;
}

beforeAll(async () => {
  const dev = devGenesis({
    seats: 4,
    nonce: randomBytes(32),
    timeMs: Date.now(),
    version: defaultRules,
  });
  network = await startTestNetwork({
    kept: {
      genesis: {
        ...{ ...dev, epochMs: 3_600_000, leastBond: 100n, admits: true, tableBytes: 2 ** 30 },
        // A busy computer must not cause an extra seat to be drawn, because that seat would be paid
        // too.
        parameters: { ...dev.parameters, commitWindowMs: 30_000 },
      },
      directory: mkdtempSync(join(folder, 'network-')),
    },
  });
  for (const seat of seats)
    writeFileSync(join(folder, `${seat}.key`), `${hex(devSeatSeed(seat))}\n`, { mode: 0o600 });
});
afterAll(async () => {
  await network?.stop();
  rmSync(folder, { recursive: true, force: true });
});

const queens = 'nqueens --params {"size":11}';

test('a job pays the quoted price, including its combines', async () => {
  const tokens = async () => BigInt((await done('account show')).tokens);
  const quoted = await done(`quote ${queens} --seats 4`, here);
  const before = await tokens();
  const { fuel, work, job } = await done(`run ${queens} --receipt q.receipt`);
  expect(before - (await tokens())).toBe(BigInt(fuel.total));
  expect([fuel.limits, fuel.escrow]).toEqual([quoted.job.limits, quoted.quotes[0].escrow]);
  const combines = BigInt(work.items - work.subtasks) * BigInt(fuel.limits.combine);
  expect([combines > 0n, BigInt(fuel.paidFuel) - BigInt(fuel.mapFuel)]).toEqual([true, combines]);
  const price = Number(quoted.quotes[0].price);
  expect(Math.abs(price / Number(fuel.paid) - 1)).toBeLessThan(0.25);
  expect((await there(`job show ${job}`)).out).toMatch(/items and folds, and \d+ combines paid at/);
});

test('too little combine fuel fails a subtask, but not a fold', async () => {
  const words = `run ${queens} --fuel-combine 1000 --unchecked`;
  const failed = await there(`${words} --subtasks 4`);
  expect(failed.err).toMatch(/COMBINE_FAILED/);
  expect(failed.err).toMatch(/is paid at that limit; --subtasks \d+/);
  const { fuel } = await done(
    `run primes --params {"from":0,"to":4000000} --fuel-combine 1000 --unchecked`,
  );
  expect(fuel.paidFuel).toBe(fuel.mapFuel);
});

test('genesis new --admit needs epochs, and --table-bytes sets the limit', async () => {
  for (const name of 'abcd') await done(`node init --data-dir ${name}`, here);
  const words = `genesis new --open --admit --validator ${[...'abcd'].map((name) => `${name}/validator.json`).join(' ')}`;
  expect((await here(`${words} --epoch none`)).err).toContain('validators that can change');
  expect((await here(words)).err).toMatch(/once 3 seats have admitted it.*some have none/s);
  expect(genesisCodec.decode(readFileSync(join(folder, 'genesis.cbor'))).admits).toBe(true);
  const limited = `${words.replace('--admit', '--table-bytes 4096')} --force`;
  await done(limited, here);
  expect(genesisCodec.decode(readFileSync(join(folder, 'genesis.cbor'))).tableBytes).toBe(4_096);
});

test('a newcomer joins once three of four seats have admitted it', async () => {
  const { publicKey: key } = JSON.parse(readFileSync(join(folder, 'a/validator.json'), 'utf8'));
  await Promise.all(
    [key, ...seats.map(keyOf)].map((to) => done(`account send --to ${to} --tokens 1000`)),
  );
  expect((await there(`node admit ${key} --data-dir a`)).err).toContain('owns no seat');
  expect((await there(`node admit ${keyOf(1)} --key-file 0.key`)).err).toContain('has seat 1');
  expect(await done(`node admit ${key} --key-file 0.key`)).toMatchObject({ seats: 1, needed: 3 });
  await done('node admit a/validator.json --key-file 1.key');
  expect((await there('node status')).out).toContain(`${key} is admitted by 2`);
  const early = await there('node join --data-dir a');
  expect([early.exitCode, early.err]).toEqual([2, expect.stringContaining(`1 more to run`)]);
  expect((await there(`node admit ${key} --key-file 2.key`)).out).toContain('it can run');
  expect(await done('node join --data-dir a')).toMatchObject({ key });
  expect((await done('node status')).epoch.admissions).toEqual({ needed: 3, keys: [] });
});

test('a forged proof for a future epoch slashes its signers, and a genuine proof does not', async () => {
  const accuse = (file: string) => there(`node accuse ${file} --key-file 3.key`);
  await done(`state get seat/0 --proof true.proof`);
  for (const file of ['true.proof', 'q.receipt'])
    expect((await accuse(file)).err).toContain('is of epoch 0, which has begun');
  expect((await accuse('0.key')).err).toContain('RECEIPT_NOT_A_RECEIPT');
  const proof = parseStateProof(readFileSync(join(folder, 'true.proof')));
  const final = { ...proof.final, epoch: 9 };
  const subject = { kind: 'final', epoch: 9, view: final.view, block: headerHash(final) } as const;
  const forge = (signers: readonly number[]): void => {
    const votes = signers.map((seat) => ({
      seat,
      signature: nativeKeys(devSeatSeed(seat)).sign(
        voteMessage(networkId(network.genesis), subject, seat),
      ),
    }));
    writeFileSync(join(folder, 'false.proof'), stateProofCodec.encode({ ...proof, final, votes }));
  };
  writeFileSync(join(folder, 'unsigned.proof'), stateProofCodec.encode({ ...proof, final }));
  expect((await accuse('unsigned.proof')).err).toContain('has no vote that a seat has signed');
  forge([1]);
  expect((await accuse('false.proof')).out).toContain('is slashed');
  forge([0, 1, 2]);
  expect(await done('node accuse false.proof --key-file 3.key')).toEqual({
    convicted: [keyOf(0), keyOf(2)],
    known: [keyOf(1)],
  });
  expect((await accuse('false.proof')).err).toContain('EVIDENCE_KNOWN');
});
