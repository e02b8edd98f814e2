/** Submits evidence of equivocation to the ledger. */
import {
  type ActionOf,
  type SignedTransaction,
  type Transaction,
  transactionMessage,
} from '../account/transaction.ts';
import { mark } from '../assert.ts';
import { hex, sameBytes, utf8 } from '../bytes.ts';
import { type Vote, voteCodec } from '../consensus/message.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import { type SignedStatement, signedStatementCodec } from '../job/statement.ts';
import { contradicts } from '../ledger/epochs/evidence.ts';
import { hasEpochs } from '../ledger/genesis.ts';
import { type Proposal, sealedHeaderCodec } from '../ledger/header.ts';
import { StateCursor } from '../ledger/state.ts';
import { jobLifeMsMax } from '../params.ts';
import type { ReplicaState } from './state.ts';
import { insertTransaction, removeTransaction, transactionFault } from './transaction-pool.ts';
import { blockId } from './tree.ts';

/** Accuses the seat that signed two conflicting votes. */
export function accuseVoter(state: ReplicaState, first: Vote, second: Vote): void {
  accuse(
    state,
    first.seat,
    'votes',
    [first, second].map((vote) => voteCodec.encode(vote)),
  );
}

/** Accuses the leader of a view if another header of that view is known. */
export function checkProposer(state: ReplicaState, proposal: Proposal): void {
  if (!canAccuse(state)) return;
  const { epoch, view, proposer } = proposal.header;
  const own = blockId(proposal.header);
  for (const blocks of [state.tree, state.orphans])
    for (const [id, other] of blocks) {
      if (other.header.view !== view || other.header.epoch !== epoch || id === own) continue;
      const both = [other, proposal].map(({ header, signature }) =>
        sealedHeaderCodec.encode({ header, signature }),
      );
      accuse(state, proposer, 'proposals', both);
      return;
    }
}

/** Accuses the seat that signed a commit or an abstention if the pool has a conflicting one. */
export function checkCommitter(state: ReplicaState, signed: SignedStatement): void {
  const { kind, job, lane, seat } = signed.statement;
  if ((kind !== 'commit' && kind !== 'abstain') || !canAccuse(state)) return;
  const { ofLane, statements } = state.pool;
  for (const id of ofLane.get(`${hex(job)}/${lane}`) ?? []) {
    const other = statements.get(id)!.signed;
    if (other.statement.seat !== seat) continue;
    if (contradicts(other.statement, signed.statement, new StateCursor(state.final.map).job(job)))
      accuse(
        state,
        seat,
        'commits',
        [other, signed].map((one) => signedStatementCodec.encode(one)),
      );
  }
}

function canAccuse({ rules: { keys, ledger } }: ReplicaState): boolean {
  return keys !== null && hasEpochs(ledger);
}

/**
 * Every replica that has seen both messages submits an accusation. The ledger accepts the first one, and
 * the others are dropped from the pool.
 * @see spec/protocol/epochs.md G45
 */
function accuse(
  state: ReplicaState,
  seat: number,
  about: ActionOf<'accuse'>['about'],
  [first, second]: readonly Uint8Array[],
): void {
  if (!canAccuse(state)) return;
  const { rules, final } = state;
  const { transactions } = state.pool;
  const [keys, { ledger }] = [rules.keys!, rules];
  mark('G45');
  // Use one nonce for all offenses of a seat, so that they cannot crowd out evidence against others.
  const secret = keys.keyedHash(utf8(`accuse/${ledger.epoch}/${seat}`));
  const nonce = new DataView(secret.buffer, secret.byteOffset, 8).getBigUint64(0);
  for (const id of transactions.own) {
    const sent = transactions.waiting.get(id)!.transaction;
    if (sent.nonce === nonce && sameBytes(sent.account, keys.publicKey)) return;
  }
  const transaction: Transaction = {
    network: ledger.network,
    account: keys.publicKey,
    nonce,
    latestMs: final.header.timeMs + jobLifeMsMax,
    price: 0n,
    actions: [{ kind: 'accuse', about, first: first!, second: second! }],
  };
  const signed = signWith(keys, transaction);
  const fault = transactionFault(final, signed, ledger);
  // Most faults are tolerated, because the final state may not know this epoch yet. Commits are the
  // exception: they can refer to a job that never existed.
  if (fault === 'EVIDENCE_KNOWN' || (fault !== null && about === 'commits')) return;
  // The evidence gets a reserved slot even if the final state cannot check it yet.
  const claim = { kind: 'evidence', subject: `own/${ledger.epoch}/${seat}` } as const;
  insertTransaction(transactions, signed, true, undefined, claim);
}

function signWith(keys: SeatKeys, transaction: Transaction): SignedTransaction {
  return { transaction, signature: keys.sign(transactionMessage(transaction)) };
}

/**
 * Gives our waiting accusations a new deadline after a jump of chain time, which would make them expire.
 * Call it before the pool is pruned.
 * @see spec/protocol/time.md R95
 */
export function renewAccusations({ rules: { keys }, final, pool }: ReplicaState): void {
  if (keys === null) return;
  const { transactions } = pool;
  for (const id of [...transactions.own]) {
    const place = transactions.places.get(id)!;
    const { transaction } = place.signed;
    const { reservation } = place;
    if (reservation?.kind !== 'evidence' || !sameBytes(transaction.account, keys.publicKey))
      continue;
    if (transaction.latestMs > final.header.timeMs) continue;
    mark('R95');
    removeTransaction(transactions, place);
    const signed = signWith(keys, { ...transaction, latestMs: final.header.timeMs + jobLifeMsMax });
    insertTransaction(transactions, signed, true, undefined, reservation);
  }
}
