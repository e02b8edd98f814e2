/**
 * Checks the names of a library call's options, so that none is ignored in silence.
 *
 * A name that users guess for a safeguard, such as `idempotencyKey`, is refused: without the safeguard,
 * the call could pay wrongly. Any other unknown name gets one warning, because programs that were
 * written for an earlier release may pass it.
 */

import { withoutRepeats } from '../base/text.ts';
import { invalidOptions } from '../program/job-error.ts';
import { quoted } from '../verifier/tables/error.ts';

/** What an option is for, with the other names that users give it, and where it belongs. */
const safeguards = {
  id: {
    guesses:
      'idempotencyKey idempotencyId idempotency idempotentKey requestId messageId txId transactionId dedupKey dedupId dedupeKey deduplicationKey deduplicationId',
    home: 'pass `id` to `tables.apply`, beside `messages`',
  },
  firstSentMs: {
    guesses: 'firstSent firstSentAt',
    home: 'pass `firstSentMs` to `tables.apply`, with `id`',
  },
  tickets: { guesses: 'ticket', home: 'pass `tickets` to `tables.apply`' },
  dryRun: {
    guesses: 'dry isDryRun preview simulate validateOnly tryProgram',
    home: 'only tables have a preview: call `tables.dryRun` instead',
  },
  expected: {
    guesses: 'expect expectVersion expectedVersion ifVersion ifMatch',
    home: 'pass `expected` to `tables.apply`',
  },
  at: { guesses: 'version atVersion asOf', home: 'a write takes its version as `expected`' },
  isEdit: { guesses: 'edit', home: 'pass `isEdit` to `tables.apply`' },
  replace: { guesses: '', home: 'pass `isEdit: true` and `each: null` to `tables.apply`' },
  each: { guesses: '', home: 'pass `each` to `tables.apply`' },
  messages: { guesses: 'message rows file', home: 'pass `messages` to `tables.apply`' },
  rows: { guesses: 'from', home: 'pass `rows` to `tables.create`' },
  program: { guesses: '', home: 'pass `program` to `tables.apply` or `tables.writer`' },
  entry: { guesses: 'entryPoint', home: 'pass `entry` to `tables.apply` or `tables.writer`' },
  groupKey: {
    guesses: 'private privateFields',
    home: 'put the result of `hideField` or `committedField` into the message or row',
  },
  inPieces: { guesses: 'pieces', home: 'pass `inPieces` to `tables.apply`' },
  fuel: { guesses: 'fuelLimit', home: 'pass `fuel` to `tables.apply` or `tables.writer`' },
  rounds: { guesses: 'maxRounds', home: 'pass `rounds` to `tables.apply`' },
  budget: { guesses: 'maxCost maxTokens', home: 'pass `budget` to each `tables.apply`' },
  tokens: { guesses: 'amount', home: 'only a message to a machine carries `tokens`' },
  priceLimit: {
    guesses: 'maxFee maxPrice feeMax',
    home: 'pass `priceLimit` when you open the account',
  },
  keys: {
    guesses: 'keyFile account privateKey signer',
    home: 'pass `keys` when you open the account',
  },
  api: { guesses: '', home: 'pass a client as `node` when you open the account' },
  lossExponent: { guesses: 'loss', home: 'pass `lossExponent` to `create`' },
  signal: { guesses: 'abortSignal', home: 'pass `signal` when you open the account' },
  timeoutMs: {
    guesses: 'timeout deadline deadlineMs',
    home: 'pass `timeoutMs` to `tables.apply`, `tables.writer` or `writer.send`',
  },
} as const;

export type Safeguard = keyof typeof safeguards;
export const allSafeguards = Object.keys(safeguards) as readonly Safeguard[];

/** Makes `dryRun`, `dry_run` and `--dry-run` equal. */
const normalized = (name: string): string => name.toLowerCase().replace(/[-_]/g, '');

const safeguardByName = new Map(
  allSafeguards.flatMap((safeguard) =>
    [safeguard, ...safeguards[safeguard].guesses.split(' ').filter(Boolean)].map(
      (name) => [normalized(name), safeguard] as const,
    ),
  ),
);

/** Every option of a call. As a record, the compiler keeps it complete. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** Bounds the memory and the log if the names come from data. */
const warningCountMax = 100;

/**
 * @param subject - What has the options, such as `tables.apply`.
 * @param refused - The safeguards whose neglect can make this call go wrong.
 * @throws JobError USAGE
 */
export function checkOptions(
  subject: string,
  given: unknown,
  known: Readonly<Record<string, true>>,
  refused: readonly Safeguard[] = [],
): void {
  // `list.map(call)` passes an index in place of the options.
  if (typeof given !== 'object' || given === null) return;
  for (const name of Object.keys(given)) {
    const value: unknown = Object.hasOwn(known, name) ? undefined : Reflect.get(given, name);
    if (value === undefined) continue;
    const fault = `${subject} has no option ${quoted(name)}`;
    const safeguard = safeguardByName.get(normalized(name));
    const isTurnedOff = value === false || value === null;
    if (safeguard === undefined || !refused.includes(safeguard) || isTurnedOff) {
      warnOnce(
        `${fault}, so it is ignored. Its options: ${Object.keys(known).join(', ') || 'none'}`,
      );
      continue;
    }
    const isMisspelled = Object.hasOwn(known, safeguard);
    const advice = isMisspelled ? `write \`${safeguard}\`` : safeguards[safeguard].home;
    throw invalidOptions(`${fault}: ${advice}`, 'Nothing was sent.');
  }
}

const warnOnce = withoutRepeats((text) => console.warn(`anwansi: ${text}`), warningCountMax);

/** An embedded network can be spread into the options of any call that takes a node. */
export const networkFields = { node: true, executor: true, signal: true, stop: true } as const;

/** What can go wrong in a call that signs with an account, or opens one. */
export const accountSafeguards: readonly Safeguard[] = ['dryRun', 'keys', 'priceLimit'];
