// Goal: two colluding validators of four get a wrong value accepted with the default adversary, and never
// with the adversary quorum, which still works while one validator is down or lies.
// Method: real replicas in virtual time. The liars report the same well-formed result, and vote honestly
// on blocks. Results and rows are compared with sequential models.
import { describe, expect, test } from 'vitest';
import { type AdversaryName, adversaryName, jobId } from '../../protocol/job/job.ts';
import { sameClaim } from '../../protocol/lane/common.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { defaultAdversary } from '../../protocol/sampling/plan.ts';
import { TableHost } from '../support/tables/model.ts';
import type { Role } from './adversaries.ts';
import { modelClaim } from './lane.ts';
import { holder, orderWriter, sceneOf, tableOwner, userAccounts } from './mixed-clients.ts';
import { MixedLaws } from './mixed-laws.ts';
import { simulatedJob, simulatedNetwork } from './network.ts';
import { chance } from './random.ts';
import { taskRunner } from './tasks.ts';
import { weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

const seats = 4;
const usual = adversaryName(defaultAdversary(seats));
const colluders: readonly Role[] = ['lying', 'lying'];
const limitMs = 900_000;

function planOf(seed: number, faulty: readonly Role[]): Plan {
  const roles = new Map(faulty.map((role, at) => [seats - 1 - at, role]));
  return { seed, seats, roles, weather: weathers.calm };
}

describe('jobs', () => {
  /** The different ways in which eight jobs end. */
  function ends(adversary: AdversaryName, faulty: readonly Role[]): ReadonlySet<string> {
    const world = new World(planOf(1, faulty));
    const anchor = genesisChain(world.network.rules).header;
    const jobs = Array.from({ length: 8 }, (_, at) =>
      simulatedJob(world.network, anchor, { nonce: BigInt(at + 1), subtasks: 1, adversary }),
    );
    for (const [at, signed] of jobs.entries()) world.submit(0, signed, {}, 500 * at);
    expect(world.run(limitMs, () => world.ended(jobs.map(({ job }) => jobId(job))))).toBe(true);
    expect(world.checker.violations).toEqual([]);
    return new Set(
      jobs.map(({ job }) => {
        const { state, lanes } = world.jobState(world.nodes[0]!, jobId(job))!;
        if (state !== 'settled') return state;
        return sameClaim(lanes[0]!.claim!, modelClaim(job, {}, 1, 0)) ? 'correct' : 'wrong';
      }),
    );
  }

  test('two colluders forge a result by default, and only fail the job with quorum', () => {
    expect(ends(usual, colluders)).toContain('wrong');
    expect(ends('quorum', colluders)).toEqual(new Set(['expired']));
  });

  test.each(['silent', 'lying', 'equivocating'] as const)(
    'settle with one %s validator',
    (role) => {
      expect(ends('quorum', [role])).toEqual(new Set(['correct']));
    },
  );
});

describe('a table', () => {
  /** Writes a bulk batch and some orders, until they have ended or a row is wrong. */
  function written(adversary: AdversaryName, faulty: readonly Role[], seed = 1) {
    const host = new TableHost();
    const { keys } = simulatedNetwork(seats, seed);
    const accounts = userAccounts.map((at) => ({ key: keys(at).publicKey, tokens: 10n ** 9n }));
    // The checker lets transactions burn tokens only on a network with epochs.
    const genesis = { accounts, epochMs: limitMs, leastBond: 1n };
    const plan = { ...planOf(seed, faulty), genesis, runTask: taskRunner(host) };
    const world = new World(plan);
    const laws = new MixedLaws(world, host);
    const scene = sceneOf({ world, laws, host, pick: chance(seed, 'quorum'), capacity: Infinity });
    const [owner, writer] = userAccounts;
    let users = [tableOwner(scene, owner, 1, adversary), orderWriter(scene, writer, 2)];
    const holders = world.nodes.map((node) => holder(scene, node));
    const { violations } = world.checker;
    while (violations.length === 0 && users.length + laws.unfinished() > 0) {
      expect(world.elapsedMs).toBeLessThan(limitMs);
      for (const actor of holders) actor.next();
      users = users.filter((user) => !user.next().done);
      world.run(200, () => false);
    }
    return { violated: new Set(violations.map(({ name }) => name)), ends: new Set(laws.ends) };
  }

  test('two colluders forge rows by default, and only fail the writes with quorum', () => {
    expect(written(usual, colluders).violated).toEqual(new Set(['rows']));
    expect(written('quorum', colluders)).toEqual({
      violated: new Set(),
      ends: new Set(['TABLE_JOB_FAILED']),
    });
  });

  test.each(['silent', 'lying'] as const)('is written with one %s validator', (role) => {
    const { violated, ends } = written('quorum', [role]);
    expect(violated).toEqual(new Set());
    expect(ends).toContain('done');
    expect(ends).not.toContain('TABLE_JOB_FAILED');
  });
});
