/** Warns about an account whose tokens are running out. */
import { hex } from '../../../protocol/bytes.ts';
import { machinePrice } from '../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { spanText } from '../../base/text.ts';
import { nullIfFailed } from '../http/error.ts';
import type { Client } from '../http/http.ts';

export type AccountBalance = {
  readonly key: string;
  readonly tokens: string;
  readonly seats?: readonly number[];
  readonly owns?: readonly unknown[] | undefined;
};

/** What a write of one transfer to the `bank` example costs, in units of the minimum price. */
const transferCost = 21n;
/** A balance is low if it pays for fewer writes. A validator pays only for a few votes. */
const lowCounts = { writes: 10_000n, votes: 100n };
const hourMs = 3_600_000;
/** The rate of spending is measured for at least `measuredMs`, because deposits come and go. */
const forecast = { measuredMs: 600_000, warnedMs: 7 * 24 * hourMs };

/** How many single transfers an amount pays for; null if the network has no prices. */
export function transfersPaidBy(tokens: bigint, genesis: Genesis): bigint | null {
  const price = genesis.contracts === 'none' ? 0n : machinePrice({ genesis });
  return price === 0n ? null : tokens / (transferCost * price);
}

/** Null unless the balance is low. A caller that writes with a validator's account omits its seats. */
export function lowBalanceText(account: AccountBalance, genesis: Genesis): string | null {
  const tokens = BigInt(account.tokens);
  const writes = transfersPaidBy(tokens, genesis);
  if (writes === null || isDevGenesis(genesis)) return null;
  if (account.seats?.length || account.owns?.length)
    return tokens < lowCounts.votes * machinePrice({ genesis })
      ? lowText(account, 'and a validator needs some to vote on its members')
      : null;
  return writes < lowCounts.writes
    ? lowText(account, `enough for about ${writes} writes to a table`)
    : null;
}

function lowText({ key, tokens }: AccountBalance, consequence: string): string {
  return `account ${key.slice(0, 12)} has only ${tokens} tokens, ${consequence}; send it more with \`anwansi account send\``;
}

type WatchedBalance = { tokens: bigint; sinceMs: number; warnedMs: number };
const watched = new WeakMap<object, Map<string, WatchedBalance>>();

/**
 * Takes each balance that a client reads. Returns a warning, at most once an hour, if the balance is
 * low, or would last less than a week at the rate at which it has been falling.
 */
export function balanceWarning(
  client: object,
  account: AccountBalance,
  genesis: Genesis,
  nowMs = Date.now(),
): string | null {
  const tokens = BigInt(account.tokens);
  const accounts = watched.get(client) ?? new Map<string, WatchedBalance>();
  const first = accounts.get(account.key) ?? { tokens, sinceMs: nowMs, warnedMs: -Infinity };
  watched.set(client, accounts.set(account.key, first));
  if (tokens > first.tokens) Object.assign(first, { tokens, sinceMs: nowMs });
  const elapsedMs = nowMs - first.sinceMs;
  const leftMs = (elapsedMs * Number(tokens)) / Number(first.tokens - tokens);
  const isFalling = elapsedMs >= forecast.measuredMs && leftMs < forecast.warnedMs;
  const text = isFalling
    ? lowText(account, `which last about ${spanText(leftMs)} at the present rate`)
    : lowBalanceText(account, genesis);
  if (text === null || nowMs - first.warnedMs < hourMs) return null;
  first.warnedMs = nowMs;
  return text;
}

/** {@link balanceWarning} for a caller that has not read the balance. A failed read gives null. */
export async function readBalanceWarning(
  node: Client,
  key: Uint8Array,
  genesis: Genesis,
  signal: AbortSignal,
): Promise<string | null> {
  if (isDevGenesis(genesis)) return null;
  const account = await node.account(key, { signal }).catch(nullIfFailed(signal));
  return account && balanceWarning(node, { ...account, key: hex(key) }, genesis);
}
