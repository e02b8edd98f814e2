/** Reads the proof of several rows of one version of a table. */

import { hex } from '../../../protocol/bytes.ts';
import { type ProvedRows, releasedRows } from '../../../protocol/receipt/table/released.ts';
import { auditRowsProof, rowsTerms } from '../../../protocol/receipt/table/rows-proof.ts';
import { asciiText, oneLine } from '../../base/text.ts';
import type { Fact, FileEvidence, ProvedOutcome } from '../evidence.ts';
import { auditSettings, type VerifyRequest } from '../request.ts';
import { stateParts } from '../state.ts';
import { dateText } from '../text.ts';
import { compareRowCopies, holderOf } from './table.ts';
import { controlFacts, idText } from './table-facts.ts';

export type TableRowsFields = { readonly kind: 'table-rows'; readonly proved: ProvedRows | null };

export async function tableRowsEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<TableRowsFields>> {
  const { trust } = request;
  const { findings, proved, states } = auditRowsProof(bytes, trust, auditSettings(request));
  const accounts = proved ? [{ role: 'owner', key: proved.entry.owner } as const] : [];
  // The two proofs can be of one entry at different times.
  const parts = states.flatMap(stateParts).map((part, at) => ({ ...part, id: `${at}`, accounts }));
  const fields = { kind: 'table-rows', proved: proved && releasedRows(proved) } as const;
  const signed = { title: '', findings, parts, fields };
  if (proved === null) return { ...signed, bounds: [], question: [], outcome: null };
  const table = oneLine(`${JSON.stringify(proved.entry.name)}, ${hex(proved.table)}`);
  // A later edit or failed transition does not name the program that this version had.
  const { entry } = proved;
  const isUnknown =
    proved.fromMs === null &&
    'outcome' in entry &&
    (entry.isEdit || entry.outcome.kind === 'failed');
  const holder = 'outcome' in entry ? holderOf(entry) : entry;
  const compared = await compareRowCopies(
    isUnknown ? { program: null, isUnknown } : holder,
    request,
  );
  return {
    ...signed,
    findings: [...findings, ...compared.findings],
    bounds: [{ kind: 'state', terms: rowsTerms(proved, states[0]!) }],
    question: [
      { name: 'table', text: table },
      ...controlFacts(proved.entry, trust),
      ...compared.rows,
    ],
    outcome: rowsOutcome(proved),
  };
}

type ShownRows = Pick<ProvedRows, 'version' | 'rows' | 'fromMs' | 'untilMs'> & {
  readonly root: Uint8Array | null;
};

export function rowsOutcome({ version, root, rows, fromMs, untilMs }: ShownRows): ProvedOutcome {
  const what =
    rows.length > 1 ? `${rows.length} rows` : rows[0]!.value === null ? 'absence of a row' : 'row';
  return {
    title: `${what} in version ${version}`,
    summary: 'This is what the table contained in that version. It may have changed since.',
    facts: [
      { name: 'version', text: root === null ? `${version}` : `${version}, root ${idText(root)}` },
      ...rows.flatMap(({ key, value }) => [
        keyFact(key, value === null),
        { name: 'value', text: oneLine(value ?? 'none: the table has no such row') },
      ]),
      {
        name: 'current',
        text: currentText(fromMs, untilMs),
        details: [
          'it may have changed since',
          'a write that was running at that time may or may not be included',
        ],
      },
    ],
  };
}

function currentText(fromMs: number | null, untilMs: number | null): string {
  if (fromMs === null) return `at ${dateText(untilMs!)}`;
  return untilMs === null || untilMs <= fromMs
    ? `at ${dateText(fromMs)}`
    : `from ${dateText(fromMs)} until at least ${dateText(untilMs)}`;
}

export function tableRowsDocument({
  table,
  entry,
  version,
  root,
  fromMs,
  untilMs,
  rows,
}: ProvedRows) {
  const { name, owner } = entry;
  return {
    table: hex(table),
    name,
    owner: hex(owner),
    version,
    root: idText(root),
    fromMs,
    untilMs,
    rows,
  };
}

/** Any other spelling of a key would explain why its row is absent. */
function keyFact(key: string, isAbsent: boolean): Fact {
  const text = oneLine(JSON.stringify(key));
  const exact = asciiText(text);
  return {
    name: 'key',
    text,
    ...(isAbsent && exact !== text && { details: [`exactly ${exact}`] }),
  };
}
