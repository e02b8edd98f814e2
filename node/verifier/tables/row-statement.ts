/** Reads a statement: one row of a table, which a quorum of the validators has signed. */
import { hex } from '../../../protocol/bytes.ts';
import {
  auditStatement,
  type ProvedStatement,
  statementTerms,
} from '../../../protocol/receipt/table/statement-audit.ts';
import { oneLine } from '../../base/text.ts';
import { type Fact, type FileEvidence, reportFinding } from '../evidence.ts';
import { auditSettings, type VerifyRequest } from '../request.ts';
import { controlText } from './control-text.ts';
import { checkRowOpening, type OpenedField, openedFact, readOpening } from './openings.ts';
import { compareRowCopies } from './table.ts';
import { idText } from './table-facts.ts';
import { rowsOutcome } from './table-rows.ts';

export type RowStatementFields = {
  readonly kind: 'statement';
  /** `openings` is present if the reader gave any. */
  readonly proved: (ProvedStatement & { readonly openings?: readonly OpenedField[] }) | null;
};

export async function statementEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<RowStatementFields>> {
  const given = (request.copies.opening ?? []).map(readOpening);
  const { findings, proved, file, signers } = auditStatement(
    bytes,
    request.trust,
    auditSettings(request),
  );
  const accounts = proved ? [{ role: 'owner', key: proved.owner } as const] : [];
  const part = { name: 'the statement', id: '', isUsed: true, accounts };
  const parts = signers === null ? [] : [{ ...part, signers, history: file!.seats }];
  const signed = { title: '', findings, parts, fields: { kind: 'statement', proved } as const };
  if (proved === null) return { ...signed, bounds: [], question: [], outcome: null };
  const compared = await compareRowCopies(proved, request);
  const table = oneLine(`${JSON.stringify(proved.name)}, ${hex(proved.table)}`);
  const checked = given.map((opening) => checkRowOpening(proved, opening));
  const openings = checked.flatMap(({ value }) => value ?? []);
  const outcome = rowsOutcome({ ...proved, root: null, rows: [proved] });
  return {
    ...signed,
    fields: { kind: 'statement', proved: given.length === 0 ? proved : { ...proved, openings } },
    findings: [
      ...findings,
      ...compared.findings,
      ...checked.map((one) => reportFinding('opening', one)),
    ],
    bounds: [{ kind: 'state', terms: statementTerms(file!) }],
    question: [{ name: 'table', text: table }, controlFact(proved), ...compared.rows],
    outcome: { ...outcome, facts: [...outcome.facts!, ...openings.map(openedFact)] },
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
