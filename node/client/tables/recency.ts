/** Reads the latest state of a table from any node, and accepts nothing older than `../http/proved.ts` allows. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { CryptoSuite } from '../../../protocol/crypto/suite.ts';
import { type TableHead, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { headOfEntry } from '../../../protocol/receipt/table/audit.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { ClientError } from '../../program/error.ts';
import { TableError, wrongAnswer } from '../../verifier/tables/error.ts';
import { askAnyNode, noteProved, provedBy } from '../http/any-node.ts';
import { ApiError } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { type AnswerPoint, type LagCheck, lagCheck, noteVersion } from '../http/proved.ts';
import { type TableEndpoints, tableEndpoints } from './endpoints.ts';

/** The parts of a session with which it asks a node, and verifies the answer. */
export type NodeSession = {
  readonly node: Client;
  readonly ask: TableEndpoints;
  readonly network: Uint8Array;
  readonly trust: Trust;
  readonly suite: CryptoSuite;
  readonly signal: AbortSignal;
};

/** {@link askAnyNode} for a session. Use {@link readLatest} for a read of the latest state. */
export function fromAnyNode<Session extends NodeSession, T>(
  session: Session,
  read: (session: Session) => Promise<T>,
  timeOf?: (answer: T) => number | undefined,
): Promise<T> {
  const { signal } = session;
  const sessionOn = (node: Client): Session =>
    node === session.node ? session : { ...session, node, ask: tableEndpoints(node, { signal }) };
  return askAnyNode(session.node, (node) => read(sessionOn(node)), { signal, timeOf });
}

/** Call this for each verified proof that a table has reached a version. */
export function noteProvedVersion(
  node: Client,
  table: Uint8Array,
  version: number,
  blockTimeMs: number,
): void {
  noteProved(node, blockTimeMs);
  noteVersion(provedBy(node), table, version);
}

function behind({ node }: NodeSession, reason: string): ClientError {
  return new ClientError({ code: 'CLIENT_NODE_BEHIND', url: node.url, reason });
}

/**
 * Runs a read of the latest state of a table, or with null of all tables.
 * @throws ClientError CLIENT_NODE_BEHIND
 */
export function readLatest<Session extends NodeSession, T>(
  session: Session,
  table: Uint8Array | null,
  read: (session: Session) => Promise<T>,
  pointOf: (answer: T) => AnswerPoint,
  lagOf: LagCheck = lagCheck(provedBy(session.node), table, {}),
): Promise<T> {
  const isKnown = table !== null && provedBy(session.node).versions.get(hex(table)) !== undefined;
  const attempt = async (one: Session): Promise<T> => {
    const answer = await read(one).catch(async (error: unknown) => {
      if (!(isKnown && error instanceof ApiError && error.code === 'API_TABLE_UNKNOWN'))
        throw error;
      // A denial has no time. Only a proof tells a deletion from a node that lacks the creation.
      const entry = await provedEntry(one, table).catch(() => null);
      const isEarly = entry !== null && (entry.head?.isDeleted === false || lagOf(entry) !== null);
      throw isEarly ? behind(one, 'lacks a table that this client has already verified') : error;
    });
    const reason = lagOf(pointOf(answer));
    if (reason !== null) throw behind(one, reason);
    return answer;
  };
  // The list must not reject what `lagOf` has accepted, such as an old block for an old version.
  const timeOf = (answer: T): number =>
    Math.max(pointOf(answer).timeMs ?? Infinity, provedBy(session.node).timeMs);
  return fromAnyNode(session, attempt, timeOf);
}

/** Waits for a proof of a table from this height on, so that later reads include a change that has no receipt. */
export async function proveChange(
  session: NodeSession,
  table: Uint8Array,
  height: number,
): Promise<void> {
  await fromAnyNode(session, async (one) => {
    if ((await provedEntry(one, table)).height < height) throw behind(one, 'lacks the change');
  });
}

type ProvedHeadEntry = {
  /** Undefined if the table is proved not to exist. Its version is then 0. */
  readonly head: TableHead | undefined;
  readonly version: number;
  readonly height: number;
  readonly timeMs: number;
  readonly rules: number;
  readonly proof: Uint8Array;
};

/** The state's entry for a table, from any block. The reader's policy is not applied to the table's terms. */
export async function provedEntry(
  { node, signal, trust, suite, network }: NodeSession,
  table: Uint8Array,
): Promise<ProvedHeadEntry> {
  const key = tableKeys.head(table);
  const proof = await node.stateProof(key, { signal });
  const audit = auditStateProof(proof, trust, { suite, nowMs: Date.now() });
  const { proved } = audit;
  if (audit.code === 'STATE_PROOF_VERSION')
    throw new TableError(audit.code, "the node's proof has later rules; upgrade Anwansi");
  if (proved === null)
    throw new TableError(audit.code!, "the proof of the table's head is invalid");
  if (!sameBytes(proved.key, key) || !sameBytes(proved.network, network))
    throw wrongAnswer('a proof of another entry');
  const { height, timeMs } = proved;
  const head = headOfEntry(proved)?.head;
  const version = head?.version ?? 0;
  noteProvedVersion(node, table, version, timeMs);
  return { head, version, height, timeMs, rules: audit.proof!.final.version!, proof };
}
