/** The transactions of the demo: a group of payments, which lanes run in parts. */

import { fileURLToPath } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { buildProgram } from '../../authoring/build.ts';
import { openProject } from '../../authoring/project.ts';
import type { TransitionSplit } from '../../client/split/shapes.ts';
import { transitionSplit } from '../../client/split/transition.ts';
import { openSession, tableAccountOf } from '../../client/tables/tables.ts';
import type { Context } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { accountKey, openingCents, tableTerms } from './accounts.ts';
import { type CheckedRow, checkRow } from './check.ts';

const programFolder = fileURLToPath(new URL('../../../programs/tables/payments', import.meta.url));
const paymentCount = 96;
const paidCents = 30;
/** In some draws, the faulty seats leave no lane besides the one that merges. The demo then sends another group. */
const groupCountMax = 5;

export type DemoPayments = CheckedRow & {
  /** The payments in each group. */
  readonly count: number;
  /** How many groups have run. `split` is that of the last. */
  readonly groups: number;
  /** The error probability that the table's creator chose. */
  readonly loss: string;
  readonly split: TransitionSplit;
};

/** Each payer has its own payee, except that every 32nd pays the first one, so that a few calls conflict. */
const messages = Array.from({ length: paymentCount }, (_, payer) => ({
  key: accountKey(payer),
  message: { to: accountKey(paymentCount + (payer % 32 === 0 ? 0 : payer)), cents: paidCents },
}));

/**
 * Creates the table and runs a first group, because only a table's earlier group shows that a split is worthwhile.
 * Returns the function that runs the group to show.
 */
export async function preparePayments(
  { node, keys, signal }: JobConnection,
  context: Context,
): Promise<() => Promise<DemoPayments>> {
  const session = await openSession({ node, keys, signal });
  const tables = tableAccountOf(session);
  const { loss } = await tables.create('payments', {
    ...tableTerms,
    program: await buildProgram((await openProject(programFolder)).recipe),
    rows: Array.from({ length: 2 * paymentCount }, (_, number) => ({
      key: accountKey(number),
      value: { cents: openingCents },
    })),
  });
  let groupCount = 0;
  const runGroup = async () => {
    const { number, root } = await tables.apply('payments', { messages });
    groupCount++;
    return { root, split: await transitionSplit(session, tables.address('payments'), number) };
  };
  await runGroup();
  return async () => {
    let group = await runGroup();
    while (!hasCertifiedParts(group.split) && groupCount < groupCountMax) group = await runGroup();
    const { root, split } = group;
    assert(split.verified, 'the node has the job of the group');
    const known = { key: accountKey(0), root, cents: openingCents - groupCount * paidCents };
    const checked = await checkRow(await tables.get('payments', known.key), known, context);
    return { count: paymentCount, groups: groupCount, loss, split, ...checked };
  };
}

function hasCertifiedParts({ jobs }: TransitionSplit): boolean {
  return jobs.some(({ lanes }) => lanes.slice(1).some(({ result }) => result !== null));
}
