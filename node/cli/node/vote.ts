/** The command `node vote`: shows the limits of the network, and votes to change them. */

import { isDeepStrictEqual } from 'node:util';
import type { LimitChange } from '../../../protocol/account/limit-change.ts';
import { hex } from '../../../protocol/bytes.ts';
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import {
  feeBounds,
  issuableTokens,
  isWithinBounds,
  type LimitChangeDetails,
  limitChangeDetails,
} from '../../../protocol/ledger/epochs/limit-motions.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { allTableBytesMax, motionNumberMax } from '../../../protocol/params.ts';
import { limitChangeText, tokensText } from '../../api-schema/limits-text.ts';
import type { LimitsView } from '../../api-schema/limits-view.ts';
import { spaceText } from '../../api-schema/table-space-text.ts';
import { byteCount, wholeNumber } from '../../base/printed-values.ts';
import type { Client } from '../../client/http/http.ts';
import { OutdatedRulesError } from '../../client/http/live-rules.ts';
import { accountKey, parseTokens } from '../account/keys.ts';
import { adminChangeLine, adminLogNote, readAdminChanges } from '../connection/admin-log.ts';
import { askNode } from '../connection/connect.ts';
import { ownNodeOptions } from '../connection/data-directory.ts';
import { catalogued, orderActions } from '../connection/transaction.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkOwner } from './motions.ts';
import { type SeatState, seatOptions, withOwner } from './seat.ts';

const shownChangeCountMax = 100;

const motionOptions = {
  number: {
    kind: 'integer',
    placeholder: 'N',
    describe: 'Number of the motion. Each number passes once, so a vote is safe to repeat.',
    min: 1,
    max: motionNumberMax,
  },
  tableBytes: {
    kind: 'integer',
    placeholder: 'BYTES',
    parse: byteCount,
    describe: 'Raise the limit on the total size of all tables to this.',
    min: 1,
    max: allTableBytesMax,
  },
  issue: { kind: 'text', placeholder: 'TOKENS', describe: 'Create this many tokens, for --to.' },
  to: { kind: 'text', placeholder: 'KEY', describe: 'Public key of the account that gets them.' },
  leastFee: {
    kind: 'text',
    placeholder: 'TOKENS',
    describe: 'Set the minimum fee of jobs and transactions to this.',
  },
} as const;
type MotionValues = OptionValues<typeof motionOptions>;
type OpenLimits = LimitsView & { readonly motions: NonNullable<LimitsView['motions']> };

export const nodeVote = defineCommand({
  name: 'node vote',
  writes: true,
  summary: 'Vote to raise the space for tables, issue tokens, or change the minimum fee.',
  examples: [
    ['anwansi node vote', 'Show the limits, the open votes, and the motions that have passed.'],
    ['anwansi node vote --number 1 --table-bytes 1TB', 'For the seat of this node. It is free.'],
    [
      'anwansi node vote --number 2 --issue 1000000 --to 2f… --key-file owner.key',
      'For all seats of this owner. A quorum must vote within seven days.',
    ],
  ],
  options: { ...seatOptions, ...motionOptions },
  ignoresSaved: ownNodeOptions,
  run: (context, values) => {
    const { number, tableBytes, issue, to, leastFee } = values;
    const changeCount = [tableBytes, issue, leastFee].filter((one) => one !== undefined).length;
    if ((issue === undefined) !== (to === undefined))
      throw usageError('--issue and --to belong together', 'Give both: --issue TOKENS --to KEY.');
    if (changeCount === 0 && number === undefined)
      return askNode(values, context, (client) => showLimits(client, context));
    if (changeCount !== 1)
      throw usageError(
        'a motion makes exactly one change',
        'Give one of --table-bytes, --issue and --least-fee.',
      );
    return withOwner(values, context, (session) => vote(session, values));
  },
});

/** @throws OutdatedRulesError */
async function readLimits(client: Client, { signal }: Context): Promise<OpenLimits> {
  const limits = await client.limits({ signal });
  if (limits.motions !== undefined) return { ...limits, motions: limits.motions };
  throw new OutdatedRulesError((await client.status({ signal })).rules);
}

function voteCommand(number: number, change: LimitChangeDetails): string {
  const start = `anwansi node vote --number ${number}`;
  if (change.kind === 'space') return `${start} --table-bytes ${change.bytes}`;
  return change.kind === 'fee'
    ? `${start} --least-fee ${change.tokens}`
    : `${start} --issue ${change.tokens} --to ${change.to}`;
}

async function showLimits(client: Client, context: Context): Promise<void> {
  const { signal, output } = context;
  const limits = await readLimits(client, context);
  const log = await readAdminChanges(
    (page) => client.limitChanges({ ...page, signal }),
    shownChangeCountMax,
  );
  const { next, needed, proposals } = limits.motions;
  const lines = [
    `space for tables  ${spaceText(limits.tableBytes)}`,
    `minimum fee       ${tokensText(limits.leastFee)}`,
    `issued            ${tokensText(limits.issued)}`,
    `next motion       number ${next}, which needs ${needed} votes`,
    ...proposals.map(({ change, seats }) => `  ${seats} for \`${voteCommand(next, change)}\``),
    ...log.changes.map((one) => adminChangeLine(one)),
  ];
  // The note advises --limit for a longer log, which this command does not have.
  if (next > 1) output.note(adminLogNote({ ...log, truncated: false }));
  output.result({ ...limits, log }, lines.join('\n'));
}

async function changeOf(
  { tableBytes, issue, to, leastFee }: MotionValues,
  genesis: Genesis,
): Promise<LimitChange> {
  if (tableBytes !== undefined) return { kind: 'space', bytes: tableBytes };
  if (leastFee !== undefined) {
    const isZero = wholeNumber(leastFee) === 0n;
    return { kind: 'fee', tokens: isZero ? 0n : parseTokens(leastFee, '--least-fee') };
  }
  const tokens = parseTokens(issue, '--issue');
  return { kind: 'issue', to: await accountKey(to!, genesis), tokens };
}

function boundsText({ kind }: LimitChange, limits: LimitsView, genesis: Genesis): string {
  if (kind === 'space')
    return `the space for tables is ${spaceText(limits.tableBytes)}, and can only be raised`;
  if (kind === 'issue')
    return `the network can issue at most ${tokensText(issuableTokens(genesis, BigInt(limits.issued)))} more`;
  const { min, max } = feeBounds(genesis);
  return min === max
    ? 'this network has no fees'
    : `the minimum fee is ${tokensText(limits.leastFee)}, and can change to another amount from ${min} to ${max}`;
}

async function vote(session: SeatState, values: MotionValues): Promise<void> {
  const { client, context, genesis, owner, epoch } = session;
  const before = await readLimits(client, context);
  checkOwner(epoch, hex(owner.publicKey));
  const change = await changeOf(values, genesis);
  const details = limitChangeDetails(change);
  const { number } = values;
  if (number === undefined)
    throw usageError(
      'missing --number',
      `The next motion has the number ${before.motions.next}: ${voteCommand(before.motions.next, details)}`,
    );

  // A node's refusal is not a proof, so only a vote that is never sent is known to have no effect.
  const limits = { ...before, issued: BigInt(before.issued), leastFee: BigInt(before.leastFee) };
  if (number === before.motions.next && !isWithinBounds(change, limits, genesis))
    throw catalogued('MOTION_BOUNDS', boundsText(change, before, genesis));

  context.output.repeating(() => 'A vote is safe to repeat, because each motion passes only once.');
  const action = { kind: 'motion', number, change } as const;
  // The other owners may have passed this very motion.
  const outcome = await orderActions(client, owner, [action], context).catch(
    nullIfError(ProtocolError, 'MOTION_NUMBER'),
  );

  const { next, last, needed, proposals } = (await readLimits(client, context)).motions;
  const passed = next === number + 1 && isDeepStrictEqual(last, details);
  // A refused vote does not count, even if its number has opened since.
  const isCounted = outcome !== null && next === number;
  if (!isCounted && !passed)
    throw catalogued(
      'MOTION_NUMBER',
      number >= next
        ? `motion ${number} was not open yet when the vote arrived; the next motion has the number ${next}`
        : `motion ${number} has already passed, possibly with another change`,
    );
  const seats = passed
    ? null
    : (proposals.find((one) => isDeepStrictEqual(one.change, details))?.seats ?? 0);
  const subject = `motion ${number}, to ${limitChangeText(details)},`;
  const text = passed
    ? `${subject} has passed`
    : `${subject} has ${seats} of the ${needed} votes that it needs\nthe other owners vote, each with its own key: ${voteCommand(number, details)}`;
  const { id: transaction = null, height = null } = outcome ?? {};
  context.output.result(
    { transaction, height, number, change: details, passed, seats, needed },
    text,
  );
}
