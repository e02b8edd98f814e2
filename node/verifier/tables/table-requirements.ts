/** Checks that a verified file is about the table and the row that the reader requires. */
import { hex } from '../../../protocol/bytes.ts';
import { entryOf } from '../../../protocol/receipt/table/audit.ts';
import { type CheckOutcome, cannotTell, holds } from '../../../protocol/receipt/verdict.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { asciiText } from '../../base/text.ts';
import type { VerifyReport } from '../any-report.ts';

/** `address` is hexadecimal. `rows` are those that are proved, with null for one that is proved to be absent. */
type ProvedTable = {
  readonly address: string;
  readonly name: string;
  readonly rows: readonly { readonly key: string; readonly value: string | null }[];
  /** False if the file shows a separator that no definition has. */
  readonly mayBeDefinition: boolean;
};

const shownKeyCountMax = 3;

const exact = (text: string): string => asciiText(JSON.stringify(text));

const mayBeDefinition = (entry: object): boolean =>
  'separator' in entry ? entry.separator === '/' : !('pages' in entry);

/** Null for a file of another kind, which includes the receipt of a job that read a table. */
function provedTable(report: VerifyReport): ProvedTable | null {
  switch (report.kind) {
    case 'statement': {
      const { table, name, key, value } = report.proved!;
      return { address: hex(table), name, rows: [{ key, value }], mayBeDefinition: true };
    }
    case 'table-rows': {
      const { table, entry, rows } = report.proved!;
      return {
        address: hex(table),
        name: entry.name,
        rows,
        mayBeDefinition: mayBeDefinition(entry),
      };
    }
    case 'table-proof': {
      const proved = report.proved!;
      // The key of a message says nothing about a row.
      const rows = proved.kind === 'range' ? proved.rows : proved.kind === 'row' ? [proved] : [];
      const entry = entryOf(proved);
      return {
        address: hex(proved.table),
        name: entry.name,
        rows,
        mayBeDefinition: mayBeDefinition(entry),
      };
    }
    case 'table-history':
      return {
        address: report.proved!.table,
        name: report.proved!.name,
        rows: [],
        mayBeDefinition: false,
      };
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

/**
 * Whether a definition would store `COLLECTION:ID` under another key, as docs/reference/definition-format.md
 * describes. The stored key of an id with parts is recognized if its last part is a number.
 */
const isUserKey = (key: string): boolean =>
  /^[A-Za-z][A-Za-z\d]*:(\[.*\]$|.*(\/|%(?!25|2F)))/s.test(key) &&
  !/^[^/]*\/([^/]* )?-?\d{16}$/.test(key);

/** A proof does not say whether its table has a definition, so an absence counts only for a stored key. */
export function checkRowKey(report: VerifyReport, wanted: string): CheckOutcome<true> {
  const { rows = [], mayBeDefinition = false } = provedTable(report) ?? {};
  const keys = rows.map(({ key }) => key);
  const hasTwoMeanings = mayBeDefinition && isUserKey(wanted);
  const stored = hasTwoMeanings ? wanted.replaceAll('%', '%25').replaceAll('/', '%2F') : wanted;
  const found = rows.filter(({ key }) => key === wanted || key === stored);
  const row = found.find(({ value }) => value !== null) ?? (hasTwoMeanings ? null : found[0]);
  if (row) return holds(`the file is about the key ${exact(row.key)}`, true);
  if (found.length > 0)
    return cannotTell(
      'AUDIT_OTHER_ROW_KEY',
      `the file shows that ${exact(found[0]!.key)} has no row, but ${exact(wanted)} can mean two keys, because a definition stores such an id in another form; require the stored key`,
    );
  if (keys.length === 0) return cannotTell('AUDIT_OTHER_ROW_KEY', 'the file proves no row');
  const shown = keys.slice(0, shownKeyCountMax).map(exact).join(', ');
  const rest = keys.length > shownKeyCountMax ? ` and ${keys.length - shownKeyCountMax} more` : '';
  return cannotTell(
    'AUDIT_OTHER_ROW_KEY',
    `the file is about the key ${shown}${rest}, not ${exact(wanted)}`,
  );
}
