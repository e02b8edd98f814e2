/** Reads a statement: one row of a table, which a quorum of the validators has signed. */
import { hex } from '../../protocol/bytes.ts';
import {
  auditStatement,
  type ProvedStatement,
  statementTerms,
} from '../../protocol/receipt/table/statement-audit.ts';
import { oneLine } from '../base/text.ts';
import type { Fact, FileEvidence } from './evidence.ts';
import type { VerifyRequest } from './request.ts';
import { compareRowCopies } from './table.ts';
import { idText } from './table-facts.ts';
import { rowsOutcome } from './table-rows.ts';
import { controlText } from './tables/control-text.ts';

export type RowStatementFields = {
  readonly kind: 'statement';
  readonly proved: ProvedStatement | null;
};

export async function statementEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<RowStatementFields>> {
  const { findings, proved, file, signers } = auditStatement(bytes, request.trust, request.host);
  const accounts = proved ? [{ role: 'owner', key: proved.owner } as const] : [];
  const part = { name: 'the statement', id: '', isUsed: true, accounts };
  const parts = signers === null ? [] : [{ ...part, signers, history: file!.seats }];
  const signed = { title: '', findings, parts, fields: { kind: 'statement', proved } as const };
  if (proved === null) return { ...signed, bounds: [], question: [], outcome: null };
  const compared = await compareRowCopies(proved, request);
  const table = oneLine(`${JSON.stringify(proved.name)}, ${hex(proved.table)}`);
  return {
    ...signed,
    findings: [...findings, ...compared.findings],
    bounds: [{ kind: 'state', terms: statementTerms(file!) }],
    question: [{ name: 'table', text: table }, controlFact(proved), ...compared.rows],
    outcome: rowsOutcome({ ...proved, root: null, rows: [proved] }),
  };
}

function controlFact({ control }: ProvedStatement): Fact {
  const text =
    control === null
      ? 'neither shared nor sealed: its owner could edit any row'
      : controlText({ ...control, owners: { length: control.ownerCount }, reservesBulk: false });
  return { name: 'control', text };
}

export function statementDocument({ table, owner, program, ...rest }: ProvedStatement) {
  return { table: hex(table), owner: hex(owner), program: program && idText(program), ...rest };
}
