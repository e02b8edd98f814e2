/** Makes the proof of one transaction and its outcome, from the receipt of its order. */
import { assert } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import type { TaggedProof } from '../../../../protocol/receipt/table/audit.ts';
import { issueOutcomeProof } from '../../../../protocol/receipt/table/proof.ts';
import type { SignedOutcome } from '../../../../protocol/receipt/table/signed-outcome.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import type { FailureCause, OrderOutcomes } from '../../../../protocol/table/transact/outcomes.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { nullIfCode } from '../../http/error.ts';
import type { TableSession } from '../session.ts';
import { stateProofIn } from './many-rows.ts';
import { provedOutcomes } from './outcomes.ts';
import { audited, auditedProof, type ProvedRecord, wrongAnswer } from './read.ts';

/** One message of an order and its outcome. `proof` is for `anwansi verify`, and has no other message. */
export type OutcomeProof = {
  /** The version of the table that its order is part of. */
  readonly version: number;
  /** Counts the messages of the order from 1. The `line` of a reply counts the lines of a file instead. */
  readonly position: number;
  readonly key: string;
  readonly message: unknown;
  /** Null if the message had no effect. */
  readonly reply: unknown;
  /** Why the message had no effect. Both are null if it was applied. */
  readonly refusal: string | null;
  readonly cause: FailureCause | null;
  /** Set for a signed request, which can be refused although its message has a reply. */
  readonly request?: SignedOutcome;
  readonly proof: Uint8Array;
};

const noOutcome = (reason: string): TableError => new TableError('TABLE_NO_OUTCOME', reason);

/** The state keeps an order's entry for as little as ten minutes. The log of its group lasts longer. */
async function outcomesOf(
  session: TableSession,
  table: Uint8Array,
  ended: Required<Omit<ProvedRecord, 'unverifiedOutcomes'>>,
): Promise<OrderOutcomes> {
  const kept = await provedOutcomes(session, table, ended).catch(nullIfCode('API_TABLE_UNKNOWN'));
  if (kept !== null) return kept;
  const { log: name, place } = ended.order;
  const bytes = await session.ask.batch(table, ended.record.number);
  const log = name && sameBytes(blobCid(bytes), name.cid) ? tryDecode(groupLogCodec, bytes) : null;
  const lines = log?.orders[place]?.lines;
  const outcomes = log?.outcomes?.[place];
  if (lines === undefined || outcomes === undefined)
    throw wrongAnswer('a log that does not match the receipt');
  return { lines, outcomes };
}

/** @throws TableError TABLE_NO_OUTCOME */
export async function proveOutcome(
  session: TableSession,
  table: Uint8Array,
  receipt: Uint8Array,
  position: number,
): Promise<OutcomeProof> {
  if (!(receipt instanceof Uint8Array)) throw noOutcome('expected the bytes of a receipt');
  const ended = auditedProof(session, receipt);
  if (!sameBytes(ended.table, table)) throw noOutcome('the receipt belongs to another table');
  if (ended.kind !== 'transition' || ended.order?.entry !== 'transact')
    throw noOutcome('the file is not the receipt of an order of transactions');
  const { record, order } = ended;
  if (order.outcomes === null) throw noOutcome('the order failed, so no message had an effect');
  if (!Number.isInteger(position) || position < 1 || position > record.messages)
    throw noOutcome(
      `expected a position from 1 to ${record.messages}, which counts the messages of the order, and not the lines of a file`,
    );
  const outcomes = await outcomesOf(session, table, { record, order, receipt });
  const audit = (proof: Uint8Array): TaggedProof => audited(session, table, proof);
  return auditedOutcome(audit, stateProofIn(receipt), outcomes, position);
}

/** Makes the proof from the state proof of the order's entry, and returns only what its audit shows. */
export function auditedOutcome(
  audit: (proof: Uint8Array) => TaggedProof,
  state: Uint8Array,
  outcomes: OrderOutcomes,
  position: number,
): OutcomeProof {
  const proof = issueOutcomeProof(state, outcomes, position);
  const proved = audit(proof);
  assert(proved.kind === 'outcome', 'a proof is of the kind that was issued');
  const { record, key, refusal, cause, request } = proved;
  const message = parseJson(proved.message);
  const reply = parseJson(proved.reply ?? 'null');
  return {
    version: record.version + 1,
    position,
    key,
    message,
    reply,
    refusal,
    cause,
    ...(request && { request }),
    proof,
  };
}
