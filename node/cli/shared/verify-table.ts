/** What `verify` does for the proof of a row and for the receipt of a transition. */
import { sameBytes } from '../../../protocol/brand.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { type CheckOutcome, holds, untold, verdictOf } from '../../../protocol/receipt/finding.ts';
import type {
  ProvedOfTable,
  TableAudit,
  TableFinding,
} from '../../../protocol/receipt/table-audit.ts';
import { oneLine } from '../../text.ts';
import type { Output } from '../frame/output.ts';
import {
  developmentLines,
  findingLines,
  signerLines,
  signersDocument,
  trustLines,
  verdictCode,
  withoutVerdict,
} from '../print/audit.ts';
import { provedTableDocument, tableFacts } from '../print/table-facts.ts';

/** An audit with one more finding, of what the reader has compared. */
export function withFinding(
  audit: TableAudit,
  check: TableFinding['check'],
  { value: _, ...said }: CheckOutcome<unknown>,
): TableAudit {
  const findings = [...audit.findings, { check, ...said }];
  const { verdict, code } = verdictOf(findings);
  return {
    ...audit,
    findings,
    verdict,
    code,
    proved: verdict === 'verified' ? audit.proved : null,
  };
}

/** For a row it is the program that the table has now: earlier ones, and its owner, have written rows too. */
export function sameProgram(proved: ProvedOfTable, copy: Uint8Array): CheckOutcome<true> {
  const { program } = proved.kind === 'row' ? proved.head : proved.record;
  if (program === null || !sameBytes(program, blobCid(copy)))
    return untold('AUDIT_OTHER_PROGRAM', 'your program is not the one that the file names');
  return holds(
    `your program ${proved.kind === 'row' ? 'is that of the table at this height' : 'ran'}`,
    true,
  );
}

/** Prints what is proved, how sure it is, and the verdict. Returns the exit code. */
export function tellTableProof(audit: TableAudit, output: Output): number {
  const { verdict, code, findings, proved, state } = audit;
  const signed = { signers: state?.signers ?? null };
  const compared = findings.slice(findings.findIndex(({ check }) => check === 'policy'));
  const certainty =
    proved === null
      ? []
      : compared.map(({ because }) => `${because[0]!.toUpperCase()}${because.slice(1)}.`);
  const facts = proved === null ? [] : tableFacts(proved, state!.proved!);
  const lines = [
    ...developmentLines(verdict, signed),
    ...facts.map(({ name, text }) => `${name.padEnd(12)}${withoutVerdict(oneLine(text))}`),
    ...findingLines(findings, output),
    ...trustLines(audit),
    ...certainty,
    ...(proved === null ? [] : signerLines(signed)),
    verdictLine(audit),
  ];
  const document = {
    ...{ kind: 'table-proof', verdict, code, findings, about: proved?.kind ?? null },
    proved: proved && { ...provedTableDocument(proved), height: state!.proved!.height },
    ...{ certainty, signers: signersDocument(signed) },
  };
  output.result(document, lines.join('\n'));
  return verdictCode(audit);
}

function verdictLine({ verdict, code, proved }: TableAudit): string {
  if (proved === null) return `${verdict === 'refuted' ? 'REFUTED' : 'CANNOT TELL'}: ${code}`;
  if (proved.kind === 'row')
    return `VERIFIED ${proved.value === null ? 'absence of a row' : 'row'} in version ${proved.head.version}`;
  return `VERIFIED${proved.record.outcome.kind === 'failed' ? ': failed' : ''} transition ${proved.record.number}`;
}
