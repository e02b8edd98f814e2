// Goal: the stored network of every release reaches rules 8 and goes on. It loses no earlier version or journal when
// its chain time jumps, its receipts verify, and a new node applies all of its blocks.
// Method: start the current code on the stored files, a year after they were made. In the twin, the nodes count that
// year toward the life of their data.
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '../../node/client/http/http.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { JumpLog } from '../../node/validator/storage/chain/jump-log.ts';
import { useFixture } from '../support/released/stored-fixture.ts';
import { until } from '../support/until.ts';

const yearMs = 365 * 86_400_000;
/** These networks were stored with tables only. */
const withoutJobs = ['release-0.5', 'release-0.6', 'release-0.7'];
const statusAt = (url: string) => createClient({ url }).status();

/** Resumes a network, and waits until it has rules 8 and its chain time has jumped. */
function useUpgraded(name: string, folder: string) {
  const fixture = useFixture(name);
  const network: Record<string, string> = {};
  const online = `--api {api} --trust ${folder}/trust.json`;
  beforeAll(async () => {
    fixture.setClockAfter(folder, yearMs);
    // Only rules 7 wait for their operators.
    Object.assign(network, await fixture.dev(folder, name === 'release-0.8' ? '--upgrade' : ''));
    await until('it has switched and jumped', async () => {
      const { rules, final } = await statusAt(network.api!);
      return rules === 8 && Date.now() - Date.parse(final.time) < 60_000;
    });
  });
  /** The exit codes of commands that need the version before the last, and the journal since the one before that. */
  async function readHistory(table: string, hasJournal: boolean): Promise<readonly number[]> {
    const at = Number((await fixture.run(`table status ${table} --api {api}`)).version) - 1;
    const lines = [
      `table export ${table} --at ${at} --out old.jsonl`,
      ...(hasJournal ? [`table watch ${table} --since ${at - 1} --once`] : []),
    ];
    const answers = await Promise.all(lines.map((line) => fixture.ask(`${line} ${online}`)));
    return answers.map(({ exitCode }) => exitCode);
  }
  return { ...fixture, network, online, readHistory };
}

describe.each([
  ['release-0.1', 'net', null, false],
  ['release-0.2-first', 'net-2', null, false],
  ['release-0.2-first', 'net-3', null, false],
  ['release-0.2-second', 'net', 'bank', false],
  ['release-0.3', 'net', 'bank', false],
  ['release-0.4', 'net', 'bank', false],
  ['release-0.5', 'net', 'bank', true],
  ['release-0.6', 'net', 'bank', true],
  ['release-0.7', 'net', 'shop', true],
  ['release-0.8', 'net', 'shop', true],
  // This one has already left rules 1, which pins that switch.
  ['rules-8', 'first/net', null, false],
])('%s: %s', (name, folder, table, hasJournal) => {
  const { run, serve, network, online, readHistory } = useUpgraded(name, folder);

  test('ends its open jobs, runs a new one, and serves verified receipts of new and earlier jobs', async () => {
    const made = await run(`run primes --params {"from":0,"to":1000} ${online}`);
    expect(made).toMatchObject({ result: { text: '168' } });
    type Job = { id: string; state: string; reason: { code: string } };
    const list = async () => (await run('job list --api {api}')).jobs as Job[];
    await until('no job is open', async () =>
      (await list()).every(({ state }) => state !== 'ordered' && state !== 'running'),
    );
    const jobs = await list();
    const lost = jobs.filter(({ state }) => state !== 'settled' && state !== 'failed');
    expect(lost.map(({ reason }) => reason.code)).not.toContain('JOB_OUT_OF_WAVES');
    const settled = jobs.filter(({ state }) => state === 'settled');
    expect(settled.length > 1).toBe(!withoutJobs.includes(name));
    for (const [at, { id }] of [settled[0]!, settled.at(-1)!].entries()) {
      await run(`job receipt ${id} --out ${at}.receipt ${online}`);
      expect(await run(`verify ${at}.receipt --trust ${folder}/trust.json`)).toMatchObject({
        verdict: 'verified',
      });
    }
  });

  if (table !== null)
    test('still has the history of a table', async () => {
      expect(new Set(await readHistory(table, hasJournal))).toEqual(new Set([0]));
    });

  test('is followed from its genesis by a new node', async () => {
    const port = await freePort();
    const [init, follow] = network.join!.replaceAll('anwansi ', '').split(' && ');
    await run(init!);
    const line = follow!.replace('--api-port 0', `--api-port ${port} --log-level error`);
    onTestFinished((await serve(line)).close);
    const { height } = (await statusAt(network.api!)).final;
    const followed = () => statusAt(`http://127.0.0.1:${port}`).catch(() => null);
    await until('it has caught up', async () => ((await followed())?.final.height ?? 0) >= height);
    expect(await followed()).toMatchObject({ rules: 8 });
  });
});

describe('nodes that count the jump', () => {
  beforeAll(() => void vi.spyOn(JumpLog.prototype, 'follow').mockResolvedValue());
  afterAll(() => void vi.restoreAllMocks());
  const { readHistory } = useUpgraded('release-0.5', 'net');

  test('lose the history of a table', async () => {
    let codes: readonly number[] = [];
    await until('it is gone', async () => {
      codes = await readHistory('bank', true);
      return !codes.includes(0);
    });
    expect(codes).toHaveLength(2);
  });
});
