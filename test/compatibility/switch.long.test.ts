// Goal: networks created by the second release switch to rules 4 while running and while validators are
// killed. Nothing is lost, old receipts stay valid, and software that lacks the new rules says so.
// Method: run one process per validator, and the clients in this process.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { wait } from '../../node/base/async.ts';
import { createClient } from '../../node/client/http/http.ts';
import { unhex } from '../../protocol/bytes.ts';
import { signedMessage } from '../../protocol/crypto/signature.ts';
import { jobCodec } from '../../protocol/job/job.ts';
import { genesisCodec, networkId } from '../../protocol/ledger/genesis.ts';
import { parseReceipt } from '../../protocol/receipt/job/receipt.ts';
import { devAccount } from '../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../protocol/receipt/trust/trust.ts';
import { anwansi } from '../support/cli/anwansi-process.ts';

import { releasedPlace, words } from '../support/released/second-release.ts';
import { until } from '../support/until.ts';

const { place, directory, bytesOf, command, start, startDev } = releasedPlace();

/** Repeats `act` until the returned function is called, which resolves to the number of runs. */
function repeat(act: () => Promise<unknown>): () => Promise<number> {
  let [count, isOver] = [0, false];
  const loop = (async () => {
    for (; !isOver && count < 2_000; count++) await act();
    return count;
  })();
  loop.catch(() => undefined);
  onTestFinished(() => void (isOver = true));
  return () => {
    isOver = true;
    return loop;
  };
}

test.each([2, 3])(
  'a released network with rules %i switches to rules 4 under load',
  { timeout: 400_000 },
  async (rules) => {
    const net = `net-${rules}`;
    const genesis = genesisCodec.decode(bytesOf(net, 'genesis.cbor'));
    writeFileSync(join(directory, 'first.json'), formatTrust(checkpointOf(genesis, devPolicy)));
    const { api, join: joining } = await startDev(`--processes --data-dir ${net}`);
    const client = createClient({ url: api });
    const online = (line: string) => command(`${line} --api ${api}`);
    const pidOf = (seat: number) =>
      Number(readFileSync(join(directory, net, `node-${seat}`, 'pid'), 'utf8'));
    const leftMs = async (): Promise<number> => {
      const [{ final }, { ends }] = await Promise.all([client.status(), client.epoch()]);
      return Date.parse(ends!) - final.timeMs;
    };
    let nonce = 1n;
    /** Resubmits a job from the release, with one lane that waits 41 s for a seat, longer than an epoch. */
    const submit = async (): Promise<string> => {
      const { height, hash, timeMs } = (await client.status()).final;
      const job = {
        ...parseReceipt(bytesOf(`rules-${rules}-early.receipt`)).job.job,
        nonce: nonce++,
        anchorHeight: height,
        anchorHash: unhex(hash)!,
        includeByMs: timeMs + 60_000,
        subtasks: 1,
        slowItemMs: 10_000,
        fee: 2n,
      };
      const signature = devAccount(0).sign(
        signedMessage('job', networkId(genesis), jobCodec.encode(job)),
      );
      return (await client.submit({ job, signature })).id;
    };

    const before = rules === 3 ? (await online('machine send counter tell --json')).data.answer : 0;
    expect((await online('node rules')).out).toContain('no seat; 4 of 4 are needed');
    for (const seat of [0, 1, 2])
      await command(`node rules --ready 4 --data-dir ${net}/node-${seat}`);
    await until('three are heard', async () =>
      (await online('node status')).out.includes(
        '3 of 4 seats are ready for rules 4 (0, 1, 2); 4 are',
      ),
    );
    // Chain time is far behind the clock, and catches up quickly unless jobs are open.
    await until('an epoch is half over', async () => (await leftMs()) < 22_000);
    const submitted: string[] = [];
    const endWork = repeat(async () => {
      if ((await client.status()).openJobs < 3) submitted.push(await submit());
      await wait(100);
    });
    const sends = rules === 3 ? repeat(() => online('machine send counter add 1')) : null;
    await until(
      'there is time',
      async () => (await client.status()).openJobs > 0 && (await leftMs()) > 8_000,
    );
    const last = await command(`node rules --ready 4 --data-dir ${net}/node-3`);
    expect(last.out).toContain('this node is ready for rules 4');
    await until(
      'all are heard',
      async () => (await client.epoch()).rules?.ready[0]?.keys.length === 4,
    );
    const paused = pidOf(3);
    process.kill(paused, 'SIGSTOP');
    const isSwitched = async () => (await client.status()).rules === 4;
    await until('the epoch ends', async () => (await leftMs()) < 300 || isSwitched()).finally(
      () => {
        process.kill(paused, 'SIGKILL');
        return endWork();
      },
    );
    await until('the rules change', isSwitched);
    process.kill(pidOf(2), 'SIGKILL');
    // Which jobs are open during the switch depends on their draws.
    const spanning: string[] = [];
    for (const id of submitted) {
      await until('the job ends', async () => (await client.job(id)).endedHeight !== null);
      const { state, includedHeight, endedHeight } = await client.job(id);
      const [first, last] = await Promise.all(
        [includedHeight!, endedHeight!].map((at) => client.header(at)),
      );
      expect(state).toBe('settled');
      if (first!.version === undefined && last!.version === 4) spanning.push(id);
    }
    const [across] = spanning;
    expect(across, 'a job is open at the change').toBeDefined();

    await online(`job receipt ${across} --out across.receipt`);
    await online('run primes --params {"from":0,"to":1000} --receipt after.receipt');
    const names = [`rules-${rules}-early`, `rules-${rules}-late`, 'across', 'after'].map(
      (name) => `${name}.receipt`,
    );
    expect(names.map((name) => parseReceipt(bytesOf(name)).version)).toEqual([rules, rules, 4, 4]);
    for (const name of names) await command(`verify ${name} --trust first.json`);

    if (sends === null) await online('machine create counter --as gained');
    const count = (await sends?.()) ?? 0;
    const machine = sends === null ? 'gained' : 'counter';
    await online(`machine send ${machine} add 1`);
    expect((await online(`machine send ${machine} tell --json`)).data.answer).toBe(
      before + count + 1,
    );
    expect((await client.machines()).data).toHaveLength(1);
    if (rules === 3) return;

    // In a release without rules 4, the verifier cannot tell and the node stops.
    const earlier = {
      place,
      script: join(import.meta.dirname, '../support/released/earlier-release.ts'),
    };
    expect(
      (await anwansi(words('verify across.receipt --trust first.json'), earlier)).exitCode,
    ).toBe(5);
    const [init = '', follow = ''] = joining.replaceAll('anwansi ', '').split(' && ');
    await anwansi(words(init), { place });
    const stopped = await anwansi(words(follow), earlier);
    expect([stopped.exitCode, stopped.err]).toEqual([
      2,
      expect.stringContaining('this network now has rules 4'),
    ]);
    expect(stopped.err).toContain('NETWORK_RULES_UNKNOWN');
    await start(follow).says('the network has changed its rules');
  },
);
