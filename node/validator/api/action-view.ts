/** Converts the actions of a transaction to JSON, for people to read. */
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex } from '../../../protocol/bytes.ts';
import {
  type Decision,
  decisionId,
  decisionKinds,
} from '../../../protocol/ledger/tables/owners.ts';
import { formatCid, isCid } from '../../../protocol/merkle/cid.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { conversionRequest, createdFormat } from '../../../protocol/table/encoding/change.ts';

function plain(value: unknown, name = ''): unknown {
  if (typeof value === 'bigint') return `${value}`;
  if (value instanceof Uint8Array) {
    if (name === 'lines') return new TextDecoder().decode(value);
    return value.length === digestBytes
      ? hex(value)
      : isCid(value)
        ? formatCid(value)
        : `${value.length} bytes`;
  }
  if (Array.isArray(value)) return value.map((one) => plain(one));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([field, one]) => [field, plain(one, field)]),
  );
}

export function actionView(action: Action): Record<string, unknown> {
  if (action.kind !== 'table') return Object(plain(action));
  const { change } = action;
  const isDecision =
    decisionKinds.some((kind) => kind === change.kind) &&
    (change.kind !== 'apply' || change.isEdit);
  const decision = change.kind === 'convert' ? conversionRequest(change) : change;
  return {
    ...Object(plain(change)),
    ...(change.kind === 'create' && createdFormat(change).format === 2 && { tableFormat: 2 }),
    kind: `table ${change.kind}`,
    ...(isDecision && { decision: hex(decisionId(decision as Decision)) }),
  };
}
