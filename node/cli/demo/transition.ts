/** The state transition of the demo: a bulk batch that pays interest, and what each lane did with it. */

import { assert } from '../../../protocol/assert.ts';
import type { TransitionStep } from '../../api-schema/lane-views.ts';
import { buildExample } from '../../authoring/load-program.ts';
import { defaultLossExponent } from '../../base/defaults.ts';
import type { TransitionSplit } from '../../client/split/shapes.ts';
import { partsOf } from '../../client/split/shapes.ts';
import { transitionSplit } from '../../client/split/transition.ts';
import { openSession, tableAccountOf } from '../../client/tables/tables.ts';
import type { Context } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { validatorsOf } from '../table/split-lines.ts';
import { expectEqual, verifyOffline } from './check.ts';

/** Enough rows and messages for more parts than there are lanes (Z12). */
const accountCount = 2_400;
const openingCents = 10_000;
/** The bank pays one percent. */
const closingCents = 10_100;
/** Given limits save the local trial run that would estimate them. */
const batchLimits = { fuel: 2n ** 20n, budget: 1_000_000n };
const tableTerms = { lossExponent: defaultLossExponent, adversary: 'max' } as const;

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
  { node, keys, signal }: JobConnection,
  context: Context,
): Promise<{ transition: DemoTransition; split: TransitionSplit }> {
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

  const key = accounts[0]!;
  const { value, root, proof } = await tables.get('bank', key);
  const balance = JSON.stringify(value);
  expectEqual('the root of the proof', root, applied.root);
  expectEqual(`the row ${key}`, balance, JSON.stringify({ cents: closingCents }));
  const honest = await verifyOffline(proof, context);
  expectEqual('the verdict on the row', honest.verdict, 'verified');
  const { verdict, code } = await verifyOffline(withChangedBalance(proof, key), context);
  expectEqual('the verdict on the changed row', verdict, 'refuted');
  const transition = {
    accounts: before.rows,
    rootBefore: before.root,
    lanes: lanesOf(split),
    rootAfter: applied.root,
    loss: before.loss,
    guarantee: split.guarantee,
    row: { key, value, verdict: honest.verdict },
    tampered: { verdict, code },
  };
  return { transition, split };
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

/** A copy of a row's proof in which the balance begins with a 9. */
function withChangedBalance(proof: Uint8Array, key: string): Uint8Array {
  const copy = Buffer.from(proof);
  const lineStart = `["${key}",{"cents":`;
  const at = copy.indexOf(lineStart);
  assert(at >= 0, 'a proof contains its row');
  copy.write('9', at + lineStart.length);
  return new Uint8Array(copy);
}
