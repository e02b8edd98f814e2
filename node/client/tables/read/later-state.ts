/** Reads entries of the state from blocks that are proved to be later than a deadline. */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { StateCursor, stateKeys } from '../../../../protocol/ledger/state.ts';
import { emptyMap, mapUpdate } from '../../../../protocol/merkle/map.ts';
import { auditStateProof, type ProvedEntry } from '../../../../protocol/receipt/state/audit.ts';
import { isInChain } from '../../../../protocol/receipt/state/expiry-proof.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import { fromAnyNode } from '../recency.ts';
import type { ReadSession } from '../session.ts';

type LaterState = {
  readonly cursor: StateCursor;
  readonly proofs: readonly Uint8Array[];
};

/**
 * A node that hid a batch would make the writer apply it twice, so its absence must be proved. The
 * proofs are fetched in the order in which a batch moves, so that it cannot slip between two of them.
 */
export function provedAfter(
  session: ReadSession,
  latestMs: number,
  keys: readonly Uint8Array[],
): Promise<LaterState | 'open'> {
  return fromAnyNode(session, (one) => provedInOrder(one, latestMs, keys));
}

async function provedInOrder(
  { node, trust, suite, signal, network }: ReadSession,
  latestMs: number,
  keys: readonly Uint8Array[],
): Promise<LaterState | 'open'> {
  const entries: ProvedEntry[] = [];
  const proofs: Uint8Array[] = [];
  let reached = { epoch: 0, height: 0 };
  for (const key of [stateKeys.epoch(), ...keys]) {
    const bytes = await node.stateProof(key, { signal });
    const { proved, proof, code } = auditStateProof(bytes, trust, { suite, nowMs: Date.now() });
    if (proved === null) throw new TableError(code!, 'a proof for the table is invalid');
    if (!sameBytes(proved.key, key)) throw wrongAnswer('a proof of another entry');
    if (!sameBytes(proved.network, network)) throw wrongAnswer('a proof of another network');
    // The first proof shows that the chain has passed the deadline, and no later one may be older.
    if (entries.length === 0 && (proved.timeMs <= latestMs || !isInChain(proved.value)))
      return 'open';
    if (proof!.final.epoch < reached.epoch || proved.height < reached.height) return 'open';
    reached = proof!.final;
    entries.push(proved);
    proofs.push(bytes);
  }
  return { cursor: new StateCursor(mapUpdate(emptyMap, entries)), proofs: proofs.slice(1) };
}
