/** Finds tables of a staged query whose names spell the same path, but whose content differs. */
import { mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { cannotTell } from '../../../protocol/receipt/verdict.ts';
import { type CopyComparison, type ReportFinding, reportFinding } from '../evidence.ts';
import type { StagedQuery } from './staged-audit.ts';

/**
 * A reader takes `sales.csv` and `./Sales.csv` for one table. They can be two files, but only the
 * reader's own copies can show that.
 * @see spec/protocol/stages.md I17
 */
export function spellingFindings(
  { tables, scans }: StagedQuery,
  comparisons: readonly CopyComparison[],
): readonly ReportFinding[] {
  mark('I17');
  const scanned = tables
    .map(({ name, columns, nulls }, at) => ({
      name,
      path: pathKey(name),
      content: JSON.stringify([columns, nulls, scans.get(name)?.map(({ root }) => hex(root))]),
      isCompared: comparisons[at]!.status === 'same',
    }))
    .filter(({ name }) => scans.has(name));
  for (const one of scanned.filter(({ isCompared }) => !isCompared)) {
    const other = scanned.find(({ path, content }) => path === one.path && content !== one.content);
    if (other === undefined) continue;
    const because = `${one.name} and ${other.name} look like the same table, but the query read different content for them`;
    return [reportFinding('same-input', cannotTell('AUDIT_INPUT_NEEDED', because))];
  }
  return [];
}

function pathKey(name: string): string {
  const parts: string[] = [];
  for (const part of name.normalize('NFKC').toLowerCase().split(/[/\\]/))
    if (part === '..' && (parts.at(-1) ?? '..') !== '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  return (name.startsWith('/') ? '/' : '') + parts.join('/');
}
