/** Signs the statements of our seat, each once, and gossips them until they are ordered. */
import { mark } from '../assert.ts';
import {
  type SignedStatement,
  type Statement,
  type StatementKind,
  signedStatementCodec,
  statementMessage,
} from '../job/statement.ts';
import { StateCursor } from '../ledger/state.ts';
import { isDueAgain, notePublished } from './back-off.ts';
import { isOrdered } from './block-content.ts';
import { insertStatement, rebroadcastInTurn } from './mempool.ts';
import type { ReplicaState } from './state.ts';
import { sendStatement } from './statement-routing.ts';

/** Mutually exclusive statement kinds: a seat signs only one of the two for a draw. */
const excluded: Partial<Record<StatementKind, StatementKind>> = {
  commit: 'abstain',
  abstain: 'commit',
};

/**
 * Signs a statement once and publishes it. A statement that was signed earlier is resent unchanged, and
 * nothing that conflicts with it is signed, even if execution after a restart had a different outcome.
 * @see spec/protocol/replica.md R53
 */
export function signAndPublish(state: ReplicaState, key: string, statement: Statement): void {
  const about = `${statement.kind}/${key}`;
  const other = excluded[statement.kind];
  if (state.said.has(about) || (other !== undefined && state.said.has(`${other}/${key}`))) return;
  mark('R53');
  const message = statementMessage(statement, state.rules.ledger.network);
  const signed: SignedStatement = { statement, signature: state.rules.keys!.sign(message) };
  state.said.set(about, signed);
  state.effects.push({ kind: 'log-statement', signed });
  if (sendStatement(state, signed)) {
    insertStatement(state.pool, signed);
    notePublished(state, signed);
  } else publishStatement(state, signed);
}

/** Gossips a statement. Returns its length in bytes. */
export function publishStatement(state: ReplicaState, signed: SignedStatement): number {
  insertStatement(state.pool, signed);
  const bytes = signedStatementCodec.encode(signed);
  notePublished(state, signed);
  state.effects.push({ kind: 'publish', topic: 'statements', bytes });
  return bytes.length;
}

/** Rebroadcasts our statements that a chain has not ordered. @see spec/protocol/replica.md R71 */
export function repeatStatements(state: ReplicaState, cursor: StateCursor): void {
  const { said } = state;
  rebroadcastInTurn(
    said.keys(),
    (about) => {
      const signed = said.get(about)!;
      if (state.sentStatements.has(signed)) return null;
      const isDue = isDueAgain(state, signed) && !isOrdered(cursor, signed);
      return isDue ? publishStatement(state, signed) : null;
    },
    (about) => {
      const signed = said.get(about)!;
      said.delete(about);
      said.set(about, signed);
    },
  );
}

/** Drops our statements about jobs that have ended, since no further statement can be required. */
export function forgetOwnStatements(state: ReplicaState): void {
  const cursor = new StateCursor(state.final.map);
  for (const [about, { statement }] of state.said)
    if (cursor.job(statement.job)?.ended != null) state.said.delete(about);
}
