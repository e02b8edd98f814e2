/** Has the validators sign rows that the client has verified, and makes one statement for each row. */

import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { groupBy } from '../../../../protocol/group-by.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { tableHeadCodec, tableKeys } from '../../../../protocol/ledger/tables/store.ts';
import { hashedList } from '../../../../protocol/merkle/list.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import { tableProofCodec } from '../../../../protocol/receipt/table/proof.ts';
import { decodeRowsProof, isRowsProof } from '../../../../protocol/receipt/table/rows-proof.ts';
import {
  deriveClaim,
  encodeStatementRequest,
  type RequestedRows,
  type StatementFile,
  statementFileCodec,
  statementMagic,
  statementSeedBytes,
  statementVersionOf,
  statementWitnessBytesMax,
} from '../../../../protocol/receipt/table/statement.ts';
import { auditStatement, rowOfLeaf } from '../../../../protocol/receipt/table/statement-audit.ts';
import { routes } from '../../../api-schema/routes/routes.ts';
import {
  type StatementAnswers,
  statementAnswersCodec,
} from '../../../api-schema/routes/statements.ts';
import { wait } from '../../../base/async.ts';
import { oneLine } from '../../../base/text.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { download } from '../../http/json-request.ts';
import { transportOf } from '../../http/transport.ts';
import type { ReadSession } from '../session.ts';
import { freshStates, type ProvableVersion } from './many-rows.ts';
import { wrongAnswer } from './read.ts';

/** A change of validators, or a busy one, needs a few seconds. */
const attempts = { count: 5, pauseMs: 1_000 };

/** `statement` is a file for `anwansi verify`, which shows no other row. */
export type RowStatement<Value = unknown> = {
  readonly key: string;
  readonly value: Value | null;
  readonly version: number;
  readonly statement: Uint8Array;
};

type ProvedPage = Pick<ProvableVersion, 'table' | 'version' | 'states'> & {
  readonly rows: RequestedRows;
};

/** Signs the rows of a page, or with a key only that row. */
type PageSigner = (proved: ProvedPage) => Promise<readonly RowStatement[]>;

/**
 * Signs pages of one version. The proofs of a mirror name old blocks, which a validator lacks if it has
 * started from a later snapshot. If too few sign, the version is therefore proved again.
 */
function pageSigner(session: ReadSession): PageSigner {
  const sign = signerOfGivenProofs(session);
  let fresh: ProvedPage['states'] | null = null;
  return async (proved) => {
    if (fresh !== null) return sign({ ...proved, states: fresh });
    try {
      return await sign(proved);
    } catch (error) {
      if (!(error instanceof TableError) || error.code !== 'STATEMENT_NO_QUORUM') throw error;
      fresh ??= await freshStates(session, proved.table, proved.version);
      if (fresh === null) throw error;
      return sign({ ...proved, states: fresh });
    }
  };
}

function signerOfGivenProofs(session: ReadSession): PageSigner {
  const { node, trust, suite, signal } = session;
  let seats: StatementFile['seats'] | undefined;
  return async ({ table, version, states, rows }) => {
    if (rows.format === 2 && rows.witness.length > statementWitnessBytesMax)
      throw new TableError(
        'STATEMENT_TOO_DEEP',
        `${rows.key === null ? 'a page' : 'the row'} is too deep in its partition for a statement; use a proof from \`table get --proof\` instead`,
      );
    const proofs = states.map(stateProofCodec.decode);
    const entries = proofs.map(({ final, key, value, mapProof }) => ({
      height: final.height,
      key,
      value: value!,
      mapProof,
    }));
    const asked = { ...rows, seed: crypto.getRandomValues(new Uint8Array(statementSeedBytes)) };
    const dated = proofs.map(({ final: { network, timeMs }, key, value }) => ({
      network,
      key,
      value,
      timeMs,
    }));
    const { value: derived, code, because } = deriveClaim(version, asked, dated);
    if (derived === null) throw new TableError(code!, because);
    const tree = hashedList(derived.leaves);
    for (let attempt = 1; ; attempt++) {
      // A statement cannot be dated after the block that proves its signers.
      if (seats === undefined || seats.final.timeMs < derived.claim.untilMs)
        seats = await currentSeats(session, table);
      const claim = { ...derived.claim, seatSet: seats.final.seatSetHash, root: tree.root };
      const body = encodeStatementRequest({ ...asked, claim, entries });
      const answers = statementAnswersCodec.decode(
        await download(
          transportOf(node),
          routes.statements,
          { body },
          statementAnswersCodec.bytesMax,
          { signal },
        ),
      );
      const signatures = answers.flatMap(({ seat, answer }) =>
        answer.kind === 'signed' ? [{ seat, signature: answer.signature }] : [],
      );
      // The votes for a header are exactly a quorum.
      const needed = seats.votes.length;
      if (signatures.length >= needed) {
        const front = {
          magic: statementMagic,
          version: statementVersionOf(claim),
          seats,
          claim,
          signatures: signatures.slice(0, needed),
        };
        const made = derived.leaves.map((leaf, index) => {
          const { key, value } = rowOfLeaf(leaf);
          const statement = statementFileCodec.encode({
            ...front,
            leaf,
            index,
            path: tree.proof(index),
          });
          return { key, value: parseJson(value ?? 'null'), version, statement };
        });
        const { proved, findings } = auditStatement(made[0]!.statement, trust, {
          suite,
          nowMs: Date.now(),
        });
        if (proved !== null && sameBytes(proved.table, table)) return made;
        throw wrongAnswer(
          `signatures that make no statement: ${findings.find((one) => one.code !== null)?.because}`,
        );
      }
      const mayPass =
        answers.filter(({ answer }) => answer.kind === 'signed' || answer.isTransient).length >=
        needed;
      if (!mayPass || attempt === attempts.count)
        throw noQuorum(session, answers, signatures.length, needed);
      seats = undefined;
      await wait(attempts.pauseMs, signal);
    }
  };
}

/** The audit of the finished statement verifies this. */
async function currentSeats(
  { node, signal }: ReadSession,
  table: Uint8Array,
): Promise<StatementFile['seats']> {
  const { version, genesis, final, votes, handovers } = stateProofCodec.decode(
    await node.stateProof(tableKeys.head(table), { signal }),
  );
  return { version, genesis, final, votes, ...(handovers && { handovers }) };
}

function noQuorum(
  { trust }: ReadSession,
  answers: StatementAnswers,
  count: number,
  needed: number,
): TableError {
  const names = trust.kind === 'checkpoint' ? trust.names : undefined;
  const refusals = answers.flatMap(({ key, answer }) => {
    const name = names?.find((one) => one.key === hex(key))?.name;
    const who = `${hex(key).slice(0, 12)}${name ? ` (${name})` : ''}`;
    return answer.kind === 'refused' ? [{ who, reason: answer.reason }] : [];
  });
  const lines = [...groupBy(refusals, ({ reason }) => reason)].map(
    ([reason, seats]) => `\n  ${oneLine(`${seats.map(({ who }) => who).join(', ')}: ${reason}`)}`,
  );
  return new TableError(
    'STATEMENT_NO_QUORUM',
    `${count} of the ${answers.length} validators have signed, and ${needed} are needed${lines.join('')}`,
  );
}

/** @param proof - A verified proof of one row, in either format. */
export async function statementOfProof(
  session: ReadSession,
  table: Uint8Array,
  version: number,
  proof: Uint8Array,
): Promise<RowStatement> {
  const [made] = await pageSigner(session)({ table, version, ...provedPageOf(proof) });
  return made!;
}

function provedPageOf(proof: Uint8Array): Omit<ProvedPage, 'table' | 'version'> {
  if (isRowsProof(proof)) {
    const file = decodeRowsProof(proof)!;
    const { state, later, keys } = file;
    const key = keys[0]!;
    const rows: RequestedRows =
      file.format === 2
        ? { format: 2, witness: file.witness, key }
        : { format: 1, pageCount: file.pageCount, page: file.pages[0]!, key };
    return { states: later ? [state, later] : [state], rows };
  }
  const { state, about } = tableProofCodec.decode(proof);
  const states = [state];
  if (about.kind === 'trieRow')
    return { states, rows: { format: 2, witness: about.witness, key: about.key } };
  const { kind: _, key, ...page } = about as Extract<typeof about, { kind: 'row' }>;
  const pageCount = tableHeadCodec.decode(stateProofCodec.decode(state).value!).pages;
  return { states, rows: { format: 1, pageCount, page, key } };
}

/** Returns a function that makes the statements of all rows of a page, with one request. */
export function statementsByPage(
  session: ReadSession,
  { table, version, states, requestedRows }: ProvableVersion,
): (index: number, lines: Uint8Array) => Promise<readonly RowStatement[]> {
  const sign = pageSigner(session);
  return async (index, lines) =>
    sign({ table, version, states, rows: await requestedRows(index, lines) });
}
