/**
 * The typed client of a table that runs a definition (`node/definition/`).
 *
 * The caller's copy of the definition gives only names and types: every decision comes from the program that
 * is installed. The other files here therefore work by name, and also serve the command line.
 *
 * - `calls.ts` sends transactions and signed calls, and `bulk-calls.ts` the batches that are split.
 * - `reads.ts` reads proved rows and runs queries on them, and `events.ts` follows a stream.
 * - All of them reach the table through `access.ts`, which `network.ts` and the table in memory implement.
 */
import { demand } from '../../definition/checks.ts';
import { groupPrefix, isStorable, rowKey } from '../../definition/keys.ts';
import { listRows } from '../../definition/list.ts';
import type { Refuser } from '../../definition/refusals.ts';
import type {
  AnyListOptions,
  CollectionDeclaration,
  IndexGroup,
  TableDefinition,
  TableOperation,
} from '../../definition/types.ts';
import type { OutcomeOptions } from '../requests/outcome.ts';
import type { SignedRequest } from '../requests/request.ts';
import { checkCall, type TablesOptions } from '../tables/options.ts';
import { namedTable, openSession, type TableAccount, tableAccountOf } from '../tables/tables.ts';
import type { WriteDeadline } from '../tables/write/write-deadline.ts';
import type { TrustOption } from '../trust-option.ts';
import type { RecencyOptions, TableAccess } from './access.ts';
import { buildIndexes, importRows, runBulkOperation } from './bulk-calls.ts';
import {
  attemptTransaction,
  beforeWrite,
  type OperationOutcome,
  replyOrThrow,
  type SigningOptions,
  signCall,
  submitRequest,
} from './calls.ts';
import type { TableClient } from './client-types.ts';
import { RefusalError } from './errors.ts';
import { followEvents, readEvents } from './events.ts';
import { networkAccess } from './network.ts';
import { answerReads, askProgram, openRecent, readRows } from './reads.ts';

function refusable<Given extends unknown[]>(
  name: string,
  attempt: (...given: Given) => Promise<OperationOutcome>,
): object {
  const call = async (...given: Given) => replyOrThrow(name, await attempt(...given));
  return Object.assign(call, { attempt });
}

function signedMethod(access: TableAccess, name: string): object {
  const sign = signCall.bind(null, access, name);
  const attempt = async (
    input: unknown,
    { timeoutMs, signal, ...signing }: Partial<SigningOptions> & WriteDeadline = {},
  ) => submitRequest(access, await beforeWrite(() => sign(input, signing)), { timeoutMs, signal });
  const outcome = async (request: SignedRequest, options: OutcomeOptions = {}) => {
    demand(request?.key === name, `expected a request for ${name}`);
    return access.outcome(request, options);
  };
  return Object.assign(refusable(name, attempt), { sign, outcome });
}

function methodOf(access: TableAccess, name: string, { kind }: TableOperation): object {
  switch (kind) {
    case 'transaction':
      return refusable(name, attemptTransaction.bind(null, access, name));
    case 'signed':
      return signedMethod(access, name);
    case 'query':
      return (query: unknown = null, recency?: RecencyOptions) =>
        askProgram(access, { key: name, message: { query } }, recency);
    case 'bulk':
      return runBulkOperation.bind(null, access, name);
    case 'import':
      return importRows.bind(null, access, name);
  }
}

function collectionOf(
  access: TableAccess,
  name: string,
  { indexes }: CollectionDeclaration,
): object {
  const refuse: Refuser = (refusal, reason = '') => {
    throw new RefusalError(`a list of ${name}`, { refusal, reason });
  };
  return {
    key: (id: string) => rowKey(name, id),
    proveGroup: async (index: string, group: IndexGroup) => {
      // A list rejects an index that is unknown, incomplete or without groups.
      const firstRow = listRows({ name, indexes, refuse }, index, { group, limit: 1 });
      const opened = await openRecent(access);
      await answerReads(opened, firstRow);
      return opened.proveRange(groupPrefix(name, index, group));
    },
    get: async (id: string, recency?: RecencyOptions) => {
      const opened = await openRecent(access, recency);
      const [value = null] = await readRows(opened, [rowKey(name, id)].filter(isStorable));
      return { value, version: opened.version, timeMs: opened.timeMs };
    },
    list: async (index: string, options: AnyListOptions & RecencyOptions = {}) => {
      const { maxAgeMs, minVersion, signal, ...bounds } = options;
      const opened = await openRecent(access, { maxAgeMs, minVersion, signal });
      const page = await answerReads(opened, listRows({ name, indexes, refuse }, index, bounds));
      return { ...page, version: opened.version, timeMs: opened.timeMs };
    },
  };
}

function streamOf(access: TableAccess, name: string): object {
  return {
    read: readEvents.bind(null, access, name),
    follow: followEvents.bind(null, access, name),
  };
}

export function typedClient<T extends TableDefinition>(
  { data, operations }: T,
  access: TableAccess,
): TableClient<T> {
  const each = <Part>(
    parts: Readonly<Record<string, Part>>,
    open: (access: TableAccess, name: string, part: Part) => object,
  ): object =>
    Object.fromEntries(Object.entries(parts).map(([name, one]) => [name, open(access, name, one)]));
  return {
    ...each(operations, methodOf),
    $rows: each(data.rows, collectionOf),
    $events: each(data.events ?? {}, streamOf),
    $submit: submitRequest.bind(null, access),
    $reindex: buildIndexes.bind(null, access),
    $address: access.address,
    $writer: access.writer,
    $close: access.close,
  } as unknown as TableClient<T>;
}

/** The options of {@link openTable}. A client that only reads or signs needs no `keys`. */
export type OpenTableOptions = TablesOptions & {
  /** The content of the network's trust file, or `'dev'`. */
  readonly trust: TrustOption;
  /** The table's address, OWNER/NAME, or the name of a table that `keys` own. */
  readonly table: string;
  /** The limit of each transaction. Default: 2^26. */
  readonly fuel?: bigint | undefined;
};

/**
 * Opens a table with the types of its definition. `$tables` is the untyped library, for the same account.
 * @throws TableError TABLE_UNKNOWN, TABLE_NO_DEFINITION
 * @example
 * ```ts
 * import { createClient, openTable } from 'anwansi/client';
 * import definition from './source/program.ts';
 *
 * const node = createClient({ url: 'http://127.0.0.1:26922' });
 * const shop = await openTable(definition, { node, trust: 'dev', table: 'shop' });
 * const { left } = await shop.pay({ from: 'ama', to: 'jonas', cents: 30 });
 * const { value } = await shop.$rows.accounts.get('jonas');
 * console.log(left, value?.cents);
 *
 * for await (const event of shop.$events.paid.follow()) console.log(event.value.cents, event.cursor);
 * ```
 */
export async function openTable<T extends TableDefinition>(
  definition: T,
  given: OpenTableOptions,
): Promise<TableClient<T> & { readonly $tables: TableAccount }> {
  demand(
    definition?.operations !== undefined,
    'openTable takes a definition, and then its options',
  );
  demand(given?.trust != null, "openTable needs `trust`: the content of a trust file, or 'dev'");
  const { table, fuel, ...options } = given;
  demand(typeof table === 'string', 'openTable needs `table`: its address or its name');
  checkCall('openTables', options);
  const session = await openSession(options);
  const access = await networkAccess(session, namedTable(session, table), fuel);
  return { ...typedClient(definition, access), $tables: tableAccountOf(session) };
}
