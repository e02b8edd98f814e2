/** Describes a change of a network's limits in the same words for commands and the explorer. */
import type { LimitChangeDetails } from '../../protocol/ledger/epochs/limit-motions.ts';
import { spaceText } from './table-space-text.ts';

export function tokensText(tokens: string | bigint): string {
  return `${BigInt(tokens).toLocaleString('en')} ${`${tokens}` === '1' ? 'token' : 'tokens'}`;
}

/** An imperative phrase, such as `set the minimum fee to 2 tokens`. */
export function limitChangeText(change: LimitChangeDetails): string {
  if (change.kind === 'space') return `raise the space for tables to ${spaceText(change.bytes)}`;
  return change.kind === 'fee'
    ? `set the minimum fee to ${tokensText(change.tokens)}`
    : `issue ${tokensText(change.tokens)} to ${change.to}`;
}
