/** The scan of the demo: lanes add up the accounts of a table, and the ledger merges their totals. */

import { fileURLToPath } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { buildProgram } from '../../authoring/build.ts';
import { openProject } from '../../authoring/project.ts';
import { transitionSplit } from '../../client/split/transition.ts';
import { provedReceipt } from '../../client/tables/read/read.ts';
import { orderAction } from '../../client/tables/session.ts';
import { openSession, tableAccountOf } from '../../client/tables/tables.ts';
import { callWithReceipt } from '../../client/typed/call-with-receipt.ts';
import type { Context } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { accountKey, openingCents, tableTerms } from './accounts.ts';
import { expectEqual, verifyOffline } from './check.ts';

const programFolder = fileURLToPath(new URL('../../../programs/tables/deposits', import.meta.url));
/** Enough rows for three parts (SC13). */
const accountCount = 2_400;
/** The table's balance, which pays for the scan. */
const tokens = 1_000_000n;

export type DemoScan = {
  readonly accounts: number;
  readonly parts: number;
  readonly cents: number;
};

export async function runScan(
  { node, keys, signal }: JobConnection,
  context: Context,
): Promise<DemoScan> {
  const session = await openSession({ node, keys, signal });
  const created = await tableAccountOf(session).create('deposits', {
    ...tableTerms,
    program: await buildProgram((await openProject(programFolder)).recipe),
    rows: Array.from({ length: accountCount }, (_, number) => ({
      key: `accounts:north/${accountKey(number)}`,
      value: openingCents,
    })),
  });
  const table = unhex(created.address)!;
  await orderAction(session, { kind: 'transfer', to: table, tokens });
  const { outcome, receipt } = await callWithReceipt(session, table, {
    kind: 'scan',
    operation: 'deposits',
    input: 'north',
  });
  const cents = accountCount * openingCents;
  expectEqual('the total of the scan', `${outcome.ok && outcome.reply}`, `${cents}`);
  const { verdict } = await verifyOffline(await outcome.prove(), context);
  expectEqual('the verdict on the scan', verdict, 'verified');
  const { number } = provedReceipt(session, table, receipt).record;
  const job = (await transitionSplit(session, table, number)).jobs.find(
    ({ step }) => step === 'scan',
  );
  assert(job !== undefined, 'the node has the job of the scan');
  return { accounts: accountCount, parts: job.parts, cents };
}
