/** The state transition of the demo: a bulk batch that pays interest, and what each lane did with it. */

import { assert } from '../../../protocol/assert.ts';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { laneSubtasks } from '../../../protocol/job/split.ts';
import { acceptedClaim } from '../../../protocol/lane/lane.ts';
import { type SlotVerdict, slotVerdicts } from '../../../protocol/lane/votes.ts';
import { rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { buildExample } from '../../authoring/load-program.ts';
import { defaultLossExponent } from '../../base/defaults.ts';
import { openTables } from '../../client/tables/tables.ts';
import type { Embedded } from '../../validator/runtime/dev-network.ts';
import { stateConfidence } from '../../verifier/confidence.ts';
import type { Context } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { expectEqual, verifyOffline } from './check.ts';

/** Enough rows and messages for more parts than there are lanes (Z12). */
const accountCount = 2_400;
const openingCents = 10_000;
/** The bank pays one percent. */
const closingCents = 10_100;
/** Given limits save the local trial run that would estimate them. */
const batchLimits = { fuel: 2n ** 20n, budget: 1_000_000n };
const tableTerms = { lossExponent: defaultLossExponent, adversary: 'max' } as const;

/** The jobs of a transition with one round, in their order. */
const steps = ['split', 'run', 'merge'] as const;

/** One lane of one of the transition's jobs, as the final blocks recorded it. */
export type DemoLane = {
  /** The split and the merge are gathers, and the parts run in the round between them. */
  readonly step: (typeof steps)[number];
  /** Empty for a gather. */
  readonly parts: readonly number[];
  /** In the order of the draw. */
  readonly drawn: readonly number[];
  /** The content id of the accepted result, and the validators that signed it. */
  readonly result: string;
  readonly agreed: readonly number[];
  /** The validators that signed another result. */
  readonly outvoted: readonly number[];
};

export type DemoTransition = {
  readonly accounts: number;
  readonly rootBefore: string;
  readonly lanes: readonly DemoLane[];
  readonly rootAfter: string;
  /** The error probability that the table's creator chose. */
  readonly loss: string;
  /** What the verifier says about the error bound. */
  readonly guarantee: string;
  readonly row: { readonly key: string; readonly value: unknown; readonly verdict: string };
  /** The verdict on the row's proof with one byte changed. */
  readonly tampered: { readonly verdict: string; readonly code: string | null };
};

const accountKey = (number: number): string => `acct-${`${number + 1}`.padStart(4, '0')}`;

export async function runTransition(
  network: Embedded,
  { node, keys, signal }: JobConnection,
  context: Context,
): Promise<DemoTransition> {
  const accounts = Array.from({ length: accountCount }, (_, number) => accountKey(number));
  const tables = await openTables({ node, keys, signal });
  const before = await tables.create('bank', {
    ...tableTerms,
    program: await buildExample('bank'),
    rows: accounts.map((key) => ({ key, value: { cents: openingCents } })),
  });
  const jobs = recordBatchJobs(network);
  const applied = await tables
    .apply('bank', {
      ...batchLimits,
      messages: accounts.map((key) => ({ key, message: { kind: 'interest' } })),
    })
    .finally(jobs.stop);

  const key = accounts[0]!;
  const { value, root, proof } = await tables.get('bank', key);
  const balance = JSON.stringify(value);
  expectEqual('the root of the proof', root, applied.root);
  expectEqual(`the row ${key}`, balance, JSON.stringify({ cents: closingCents }));
  const honest = await verifyOffline(proof, context);
  expectEqual('the verdict on the row', honest.verdict, 'verified');
  const { verdict, code } = await verifyOffline(withChangedBalance(proof, key), context);
  expectEqual('the verdict on the changed row', verdict, 'refuted');
  return {
    accounts: before.rows,
    rootBefore: before.root,
    lanes: lanesOf(jobs.ended, network),
    rootAfter: applied.root,
    loss: before.loss,
    guarantee: stateConfidence(
      { ...tableTerms, rules: network.genesis.version, subject: 'the root' },
      [network.nodes.length],
    ),
    row: { key, value, verdict: honest.verdict },
    tampered: { verdict, code },
  };
}

/** Collects the jobs that the ledger orders for bulk batches from now on, as they end. */
function recordBatchJobs({ nodes }: Embedded): { ended: readonly EndedJob[]; stop: () => void } {
  const ordered = new Set<Hex>();
  const ended: EndedJob[] = [];
  const stop = nodes[0]!.watch((event) => {
    if (event.kind !== 'final') return;
    for (const one of event.events?.flat() ?? [])
      if (one.kind === 'batch-job') ordered.add(hex(one.job));
    ended.push(...event.ended.filter(({ id }) => ordered.has(hex(id))));
  });
  return { ended, stop };
}

function lanesOf(jobs: readonly EndedJob[], { genesis }: Embedded): readonly DemoLane[] {
  assert(jobs.length === steps.length, 'the batch has one round');
  return jobs.flatMap(({ id, record, hidden }, at) => {
    const step = steps[at]!;
    return hidden.map((lane, number): DemoLane => {
      const verdicts = slotVerdicts(lane, rulesOfLane(id, record, genesis.parameters, number));
      const seatsWith = (wanted?: SlotVerdict): readonly number[] => {
        const slots = lane.slots.filter(
          (_, slot) => wanted === undefined || verdicts[slot] === wanted,
        );
        return [...new Set(slots.map(({ seat }) => seat))];
      };
      const result = acceptedClaim(lane)?.valueCid;
      assert(result != null, 'every lane of a completed transition has accepted a value');
      return {
        step,
        parts: step === 'run' ? laneSubtasks(record.subtasks, hidden.length, number) : [],
        drawn: seatsWith(),
        result: cidView(result),
        agreed: seatsWith('agreed'),
        outvoted: seatsWith('dissenting'),
      };
    });
  });
}

/** A copy of a row's proof in which the balance begins with a 9. */
function withChangedBalance(proof: Uint8Array, key: string): Uint8Array {
  const copy = Buffer.from(proof);
  const lineStart = `["${key}",{"cents":`;
  const at = copy.indexOf(lineStart);
  assert(at >= 0, 'a proof contains its row');
  copy.write('9', at + lineStart.length);
  return new Uint8Array(copy);
}
