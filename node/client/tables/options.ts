/** The options of each function of the tables API, and the mistakes that it refuses. */

import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import type { Streamed, TableMessage, TableRow } from '../../verifier/tables/batch.ts';
import type { TransactionRequest } from '../accounts/transaction.ts';
import type { WatchOptions } from '../feed/watch.ts';
import type { PageOptions } from '../http/http.ts';
import {
  accountSafeguards,
  allSafeguards,
  checkOptions,
  networkFields,
  type OptionNames,
  type Safeguard,
} from '../options.ts';
import type { TrustOption } from '../trust-option.ts';
import type { TableFormatOptions } from './admin/formats.ts';
import type { OwnerSettings } from './admin/owners.ts';
import type { TransitionOptions } from './batches/request.ts';
import type { WriteDeadline } from './order/deadline.ts';
import type { TableAuditOptions } from './read/audit.ts';
import type { ApplyProgress } from './write-types.ts';

/** The options of `openTables`. */
export type TablesOptions = Omit<TransactionRequest, 'actions' | 'sending'> & {
  /** Default: the node's trust file, relaxed to accept any loss and adversary that a table has. */
  readonly trust?: TrustOption | undefined;
  /** Opens the sandbox in which samples run. Default: this thread. */
  readonly executor?: (() => Promise<FiledExecutor>) | undefined;
  /** Called at most once an hour while the account's tokens are running out. Default: `console.warn`. */
  readonly onLowBalance?: ((warning: string) => void) | undefined;
  /**
   * Called once if a table should be converted, or a deployment's plan has a warning, and at most once an
   * hour while the space for tables is running out. Also reports the charge for an expired order. Default: `console.warn`.
   */
  readonly onAdvice?: ((advice: string) => void) | undefined;
  /** Allows using the `proof` of a read although it has other rows in plain text, as in table format 1. */
  readonly allowOtherRows?: boolean | undefined;
};

/** The settings of a table, such as its program and its writers. */
export type TableSettings = OwnerSettings & {
  /** A built program; null for none. One that exports `transact` needs format 2. */
  readonly program?: Uint8Array | null | undefined;
  /** Skips a definition's checks, migrations and indexes, which can strand rows, erase fields or falsify lists. */
  readonly unchecked?: boolean | undefined;
  /** The accounts that may write in addition to the owner. Default: none. */
  readonly writers?: readonly Uint8Array[] | 'anybody' | undefined;
};

/** The options for creating a table. */
export type NewTable = TableSettings &
  TableFormatOptions & {
    readonly lossExponent?: number | undefined;
    /** With `quorum`, more than two thirds of the validators must agree on each write. */
    readonly adversary?: TableHead['adversary'] | undefined;
    /** A function may be called several times, and must return the same rows each time. */
    readonly rows?: readonly TableRow[] | (() => Streamed<TableRow>) | undefined;
    readonly batchBytes?: number | undefined;
    readonly onProgress?: (progress: ApplyProgress, rows: LoadedRows) => void;
  };
export type LoadedRows = { readonly done: number; readonly total: number };

const opening: OptionNames<TablesOptions> = {
  ...networkFields,
  keys: true,
  trust: true,
  priceLimit: true,
  retryPolicy: true,
  patience: true,
  onLowBalance: true,
  onAdvice: true,
  allowOtherRows: true,
};
const deadline: OptionNames<WriteDeadline> = { timeoutMs: true, signal: true };
const applying: OptionNames<TransitionOptions & { messages: unknown }> = {
  ...deadline,
  messages: true,
  each: true,
  entry: true,
  inPieces: true,
  onPiece: true,
  isEdit: true,
  unchecked: true,
  expected: true,
  fuel: true,
  budget: true,
  rounds: true,
  program: true,
  id: true,
  firstSentMs: true,
  tickets: true,
  onProgress: true,
};
const settings: OptionNames<TableSettings> = {
  program: true,
  unchecked: true,
  writers: true,
  owners: true,
  threshold: true,
  seal: true,
  bulk: true,
};
const creating: OptionNames<NewTable> = {
  ...settings,
  lossExponent: true,
  adversary: true,
  tableFormat: true,
  separator: true,
  rows: true,
  batchBytes: true,
  onProgress: true,
};
const watching: OptionNames<WatchOptions> = {
  since: true,
  rows: true,
  skipGaps: true,
  once: true,
  onHead: true,
};
const auditing: OptionNames<TableAuditOptions> = {
  since: true,
  programs: true,
  ownBuild: true,
  saved: true,
  suite: true,
};
const paging: OptionNames<PageOptions> = { cursor: true, limit: true, signal: true };
const line: OptionNames<TableMessage & TableRow> = {
  key: true,
  message: true,
  value: true,
  line: true,
};

const adminSafeguards: readonly Safeguard[] = [...accountSafeguards, 'id', 'expected', 'budget'];
/** A line often has further fields of a record that was spread into it, so few names are refused. */
const lineSafeguards: readonly Safeguard[] = [
  'id',
  'firstSentMs',
  'dryRun',
  'expected',
  'groupKey',
];

const calls = {
  openTables: [opening, [...accountSafeguards, 'budget']],
  'tables.apply': [applying, allSafeguards],
  'tables.dryRun': [
    { ...applying, tryProgram: true },
    allSafeguards.filter((safeguard) => safeguard !== 'dryRun'),
  ],
  'tables.writer': [{ ...deadline, program: true, entry: true, fuel: true }, allSafeguards],
  'writer.send': [{ ...deadline, hint: true }, allSafeguards],
  'tables.create': [creating, [...adminSafeguards, 'rows', 'lossExponent', 'groupKey']],
  'tables.configure': [settings, [...adminSafeguards, 'lossExponent']],
  'tables.convert': [{ onProgress: true }, adminSafeguards],
  'tables.cancel': [{}, adminSafeguards],
  'tables.delete': [{}, adminSafeguards],
  'tables.watch': [watching, []],
  'tables.audit': [auditing, []],
  'a read of a table': [{ at: true }, ['at']],
  'a list': [paging, []],
  'a line of a batch': [line, lineSafeguards],
  'a row': [line, ['groupKey']],
} as const;

/** @throws JobError USAGE */
export function checkCall(call: keyof typeof calls, options: unknown): void {
  const [known, refused] = calls[call];
  checkOptions(call, options, known, refused);
}

/** Checks the fields beside each line's key and message, and never those of the message itself. */
export async function* checkedLines<Line>(
  kind: 'a line of a batch' | 'a row',
  lines: Streamed<Line>,
): AsyncGenerator<Line> {
  for await (const one of lines) {
    checkCall(kind, one);
    yield one;
  }
}
