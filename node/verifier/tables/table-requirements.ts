/** Checks that a verified file is about the table and the row that the reader requires. */
import { hex } from '../../../protocol/bytes.ts';
import { entryOf } from '../../../protocol/receipt/table/audit.ts';
import { type CheckOutcome, cannotTell, holds } from '../../../protocol/receipt/verdict.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { asciiText } from '../../base/text.ts';
import type { VerifyReport } from '../any-report.ts';

/** `address` is hexadecimal. `keys` are those of the rows that are proved, or proved to be absent. */
type ProvedTable = {
  readonly address: string;
  readonly name: string;
  readonly keys: readonly string[];
};

const shownKeyCountMax = 3;

const exact = (text: string): string => asciiText(JSON.stringify(text));

/** Null for a file of another kind, which includes the receipt of a job that read a table. */
function provedTable(report: VerifyReport): ProvedTable | null {
  switch (report.kind) {
    case 'statement': {
      const { table, name, key } = report.proved!;
      return { address: hex(table), name, keys: [key] };
    }
    case 'table-rows': {
      const { table, entry, rows } = report.proved!;
      return { address: hex(table), name: entry.name, keys: rows.map(({ key }) => key) };
    }
    case 'table-proof': {
      const proved = report.proved!;
      // The key of a message says nothing about a row.
      const rows = proved.kind === 'range' ? proved.rows : proved.kind === 'row' ? [proved] : [];
      const keys = rows.map(({ key }) => key);
      return { address: hex(proved.table), name: entryOf(proved).name, keys };
    }
    case 'table-history':
      return { address: report.proved!.table, name: report.proved!.name, keys: [] };
    default:
      return null;
  }
}

export function checkTableName(report: VerifyReport, wanted: string): CheckOutcome<true> {
  const table = provedTable(report);
  if (table === null)
    return cannotTell('AUDIT_OTHER_TABLE_NAME', 'the file is not a proof about a table');
  const { address, name } = table;
  const owner = report.submitters.find(({ role }) => role === 'owner')!.key;
  // A creator chooses the name, so the form of the reader's text decides what it is compared with.
  const [first = '', ...rest] = wanted.split('/');
  const digits = bareDigits(first);
  const isKey = /^[\da-f]{64}$/.test(digits);
  const isSame =
    rest.length > 0
      ? digits === owner && rest.join('/') === name
      : isKey
        ? digits === address
        : wanted === name;
  const advice = rest.length > 0 && !isKey ? '; in OWNER/NAME, the owner must be a public key' : '';
  return isSame
    ? holds(`the table is ${exact(wanted)}`, true)
    : cannotTell(
        'AUDIT_OTHER_TABLE_NAME',
        `the table is ${exact(name)} of the owner ${owner}, at ${address}, not ${exact(wanted)}${advice}`,
      );
}

export function checkRowKey(report: VerifyReport, wanted: string): CheckOutcome<true> {
  const keys = provedTable(report)?.keys ?? [];
  if (keys.includes(wanted)) return holds(`the file is about the key ${exact(wanted)}`, true);
  if (keys.length === 0) return cannotTell('AUDIT_OTHER_ROW_KEY', 'the file proves no row');
  const shown = keys.slice(0, shownKeyCountMax).map(exact).join(', ');
  const rest = keys.length > shownKeyCountMax ? ` and ${keys.length - shownKeyCountMax} more` : '';
  return cannotTell(
    'AUDIT_OTHER_ROW_KEY',
    `the file is about the key ${shown}${rest}, not ${exact(wanted)}`,
  );
}
