/** What a transaction is told about its table, and what the rules allow it to do. */
import { hex } from '../../bytes.ts';
import { featuresOf } from '../../versions.ts';
import type { TransactionTerms } from '../encoding/orders.ts';
import type { SequenceTerms } from './sequence.ts';

export type CallTerms = Pick<TransactionTerms, 'table' | 'owners' | 'createdMs' | 'timeMs'> & {
  readonly rules: number | null;
  readonly isSealed: boolean;
};

/** The fields that the inputs of a writer's messages share, as JSON without braces. */
export function callContext(
  { table, owners, createdMs, timeMs, rules, isSealed }: CallTerms,
  writer: Uint8Array,
  separator: string | null,
): string {
  const context = {
    table: hex(table),
    writer: hex(writer),
    owners: owners.map(hex),
    createdMs,
    timeMs,
    separator,
    ...(rules !== null && { rules }),
    ...(isSealed ? { sealed: true } : {}),
  };
  return JSON.stringify(context).slice(1, -1);
}

export function callRules(
  { rules }: CallTerms,
  separator: string | null,
): Omit<SequenceTerms, 'spare'> {
  const features = rules === null ? null : featuresOf(rules);
  return {
    separator,
    checksSignatures: features?.signatureRequests === true,
    appliesUpdates: features?.commutingUpdates === true,
    ...(features?.schedule && separator === '/' && { allowsSchedule: true }),
  };
}
