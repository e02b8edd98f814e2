/** Reads one transaction and its outcome from a proof, under the outcome root of its order. */
import { mark } from '../../assert.ts';
import { bytesUpTo, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { listProofShape, verifyInclusion } from '../../merkle/list.ts';
import { largeOrderLimits } from '../../table/limits.ts';
import { InvalidRow, keyText, parseTuple, textOfBytes, valueText } from '../../table/row.ts';
import { type FailureCause, parseOutcome } from '../../table/transact/outcomes.ts';
import { type ProofTrace, traceHashes } from '../trace.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import { requestField, type SignedOutcome, signedOutcomeText } from './signed-outcome.ts';

/** Enough for an order's only line, and the longest reply. */
const leafBytesMax = 65_536;

export const outcomeShape = struct({
  /** The message's place in its order, counted from 1. */
  line: uint(largeOrderLimits.messages, 1),
  leaf: bytesUpTo(leafBytesMax),
  path: listProofShape,
});
export type OutcomeInclusion = ShapeOf<typeof outcomeShape>;

/** The message and the reply are canonical JSON. Unless `cause` is null, the message had no effect. */
export type ProvedMessage = {
  readonly line: number;
  readonly key: string;
  readonly message: string;
  /** Set for a signed request, which can be refused although `cause` is null. */
  readonly request?: SignedOutcome;
} & (
  | { readonly cause: null; readonly refusal: null; readonly reply: string }
  | { readonly cause: FailureCause; readonly refusal: string; readonly reply: null }
);

/**
 * @param size - The number of the order's messages.
 * @see spec/protocol/transactions.md Z145
 */
export function checkOutcome(
  root: Uint8Array,
  size: number,
  { line, leaf, path }: OutcomeInclusion,
  trace?: ProofTrace,
): CheckOutcome<ProvedMessage> {
  mark('Z145');
  const claim = { root, size, index: line - 1, leaf, proof: path };
  if (!traceHashes(trace, { name: 'outcome', expected: root }, () => verifyInclusion(claim)))
    return fails('AUDIT_OUTCOME', "the message and its outcome do not match the order's root hash");
  try {
    const proved = messageOfLeaf(line, leaf);
    const effect = proved.cause === null ? 'was applied' : 'had no effect';
    const end = proved.request ? `is ${signedOutcomeText(proved.request)}` : effect;
    return holds(`message ${line} of ${size} ${end}`, proved);
  } catch (error) {
    if (error instanceof InvalidRow)
      return fails('AUDIT_OUTCOME', `the outcome cannot be read: ${error.message}`);
    throw error;
  }
}

/** @throws InvalidRow */
function messageOfLeaf(line: number, leaf: Uint8Array): ProvedMessage {
  const lines = textOfBytes(leaf).split('\n');
  if (lines.length !== 2) throw new InvalidRow('it does not have two lines');
  const [key, message] = parseTuple(lines[0]!, 2);
  keyText(key);
  const sent = { line, key: key as string, message: valueText(message) };
  const outcome = parseOutcome(lines[1]!);
  const second = valueText(outcome.cause === null ? outcome.reply : outcome.reason);
  if (lines[1] !== `["${outcome.cause ?? 'done'}",${second}]`)
    throw new InvalidRow('its encoding is not canonical');
  return outcome.cause === null
    ? {
        ...sent,
        cause: null,
        refusal: null,
        reply: second,
        ...requestField(sent.message, outcome.reply),
      }
    : { ...sent, cause: outcome.cause, refusal: outcome.reason, reply: null };
}
