/** The metrics of certificate lanes. The label `seat` is `own` or `other`, so the series are fixed. */
import { Counter, Gauge, type Registry } from '@prometheus-io/client';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { isAlwaysPassedOver, turnOutcomes } from '../runtime/stats/lane-turns.ts';

export function describeLanes(node: Pick<AnwansiNode, 'seat' | 'turns'>, registry: Registry): void {
  const registers = [registry];
  const turns: Counter<'seat' | 'outcome'> = new Counter({
    name: 'anwansi_lane_turns_total',
    help: 'What validators did in the lanes of tables that accepted a result, from rules 7.',
    labelNames: ['seat', 'outcome'],
    registers,
    collect: () => {
      turns.reset();
      for (const [seat, counts] of Object.entries(node.turns().totals))
        for (const outcome of turnOutcomes) turns.inc({ seat, outcome }, counts[outcome]);
    },
  });
  const passedOver: Gauge<'seat'> = new Gauge({
    name: 'anwansi_validators_passed_over',
    help: 'Validators that are always passed over in the lanes of tables, from rules 7.',
    labelNames: ['seat'],
    registers,
    collect: () => {
      const found = node.turns().seats.map(isAlwaysPassedOver);
      const own = Number(node.seat !== null && found[node.seat] === true);
      passedOver.set({ seat: 'own' }, own);
      passedOver.set({ seat: 'other' }, found.filter(Boolean).length - own);
    },
  });
  const differing: Counter = new Counter({
    name: 'anwansi_results_differing_total',
    help: 'Results of this validator that differed from a certified one, from rules 7.',
    registers,
    collect: () => {
      differing.reset();
      differing.inc(node.turns().differing?.count ?? 0);
    },
  });
}
