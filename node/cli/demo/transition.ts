/** The bulk batch of the demo, which pays interest, and what each lane did with it. */

import { assert } from '../../../protocol/assert.ts';
import type { TransitionStep } from '../../api-schema/lane-views.ts';
import { buildExample } from '../../authoring/load-program.ts';
import type { TransitionSplit } from '../../client/split/shapes.ts';
import { partsOf } from '../../client/split/shapes.ts';
import { transitionSplit } from '../../client/split/transition.ts';
import { openSession, tableAccountOf } from '../../client/tables/tables.ts';
import type { Context } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { validatorsOf } from '../table/split-lines.ts';
import { accountKey, openingCents, tableTerms } from './accounts.ts';
import { type CheckedRow, checkRow } from './check.ts';

/** With the fuel below, enough messages for four parts, more than there are lanes (Z109). */
const accountCount = 2_400;
/** The bank pays one percent. */
const closingCents = 10_100;
/** Given limits save the local trial run that would estimate them. */
const batchLimits = { fuel: 1_500_000n, budget: 1_000_000n };

/** One lane of one of the transition's jobs, in the released form of `demo --json`. */
type DemoLane = {
  readonly step: TransitionStep;
  /** Empty for the split and the merge. */
  readonly parts: readonly number[];
  /** In the order of the draw. */
  readonly drawn: readonly number[];
  /** The content id of the accepted result, and the validators that signed it. */
  readonly result: string;
  readonly agreed: readonly number[];
  /** The validators that signed another result. */
  readonly outvoted: readonly number[];
};

export type DemoTransition = CheckedRow & {
  readonly accounts: number;
  readonly rootBefore: string;
  readonly lanes: readonly DemoLane[];
  readonly rootAfter: string;
  /** The error probability that the table's creator chose. */
  readonly loss: string;
  /** What the verifier says about the error bound. */
  readonly guarantee: string;
};

export async function runTransition(
  { node, keys, signal }: JobConnection,
  context: Context,
): Promise<DemoTransition> {
  const accounts = Array.from({ length: accountCount }, (_, number) => accountKey(number));
  const session = await openSession({ node, keys, signal });
  const tables = tableAccountOf(session);
  const before = await tables.create('bank', {
    ...tableTerms,
    program: await buildExample('bank'),
    rows: accounts.map((key) => ({ key, value: { cents: openingCents } })),
  });
  const applied = await tables.apply('bank', {
    ...batchLimits,
    messages: accounts.map((key) => ({ key, message: { kind: 'interest' } })),
  });
  const split = await transitionSplit(session, tables.address('bank'), applied.number);
  assert(split.verified, 'the node has all jobs of the transition');

  const known = { key: accountKey(0), root: applied.root, cents: closingCents };
  const checked = await checkRow(await tables.get('bank', known.key), known, context);
  return {
    accounts: before.rows,
    rootBefore: before.root,
    lanes: lanesOf(split),
    rootAfter: applied.root,
    loss: before.loss,
    guarantee: split.guarantee,
    ...checked,
  };
}

function lanesOf({ jobs }: TransitionSplit): readonly DemoLane[] {
  return jobs.flatMap((job) =>
    job.lanes.map((lane, number) => ({
      step: job.step!,
      parts: partsOf(job, number),
      drawn: validatorsOf(lane),
      result: lane.result!,
      agreed: validatorsOf(lane, ['agreed']),
      outvoted: validatorsOf(lane, ['dissenting']),
    })),
  );
}
