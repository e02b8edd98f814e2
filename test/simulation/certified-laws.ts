/** Checks each claim that a certificate lane accepts, by running its task on the final block that ordered it. */
import { sameClaim } from '../../protocol/lane/common.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { machinePrice } from '../../protocol/ledger/contract-calls.ts';
import { certifiedTermsOf } from '../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../protocol/ledger/jobs/end.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { type TableTask, taskStore } from '../../protocol/ledger/tasks/store.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { TaskRunner } from './tasks.ts';
import type { World } from './world.ts';

/** The lanes of ended tasks by outcome, and those tasks by kind. `sampled` tasks were not drawn early, and `wide` ones had several lanes. */
export type CertifiedCounts = Record<
  | 'accepted'
  | 'abstained'
  | 'expired'
  | 'open'
  | TableTask['kind']
  | 'sampled'
  | 'wide'
  | 'dissents',
  number
>;

/** Returns counts that grow while the world runs. */
export function certifiedLaws(world: World, runTask: TaskRunner): CertifiedCounts {
  const outcomes = { accepted: 0, abstained: 0, expired: 0, open: 0 };
  const counts = {
    ...outcomes,
    group: 0,
    gather: 0,
    step: 0,
    scan: 0,
    sampled: 0,
    wide: 0,
    dissents: 0,
  };
  const chains = new Map<number, ChainState>();
  const price = machinePrice(world.network.rules);
  const check = ({ id: job, record, certified = [] }: EndedJob): void => {
    if (certified.length === 0) return;
    const { map } = chains.get(record.includedHeight)!;
    const { kind } = taskStore(new StateCursor(map)).task(job).existing() as TableTask;
    counts[kind] += 1;
    counts.wide += Number(certified.length > 1);
    counts.sampled += Number(!certifiedTermsOf(record)!.isDrawnEarly);
    for (const [lane, { outcome, claim, slots }] of certified.entries()) {
      counts[outcome] += 1;
      counts.dissents += slots.filter(({ verdict }) => /dissenting|unproven/.test(verdict)).length;
      if (claim === null) continue;
      const truth = runTask(
        { job, lane, lanes: certified.length, task: { map, price } } as Duty,
        null,
      );
      if (truth.kind !== 'done' || !sameClaim(truth.claim, claim))
        world.checker.violate(
          'claims',
          `a ${kind} of block ${record.includedHeight} has a wrong claim`,
        );
    }
  };
  // This goes first, so that a wrong claim is reported before the wrong rows that follow from it.
  world.checker.onNewHeight.unshift((effect) => {
    const before = chains.size;
    for (const chain of effect.chains!) chains.set(chain.header.height, chain);
    for (const ended of effect.ended) if (ended.record.ended! > before) check(ended);
  });
  return counts;
}
