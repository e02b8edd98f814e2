/**
 * The typed client of a table that runs a definition (`node/definition/`).
 *
 * The caller's copy of the definition gives only names, types, hints and the defaults of rows: every decision
 * comes from the program that is installed.
 * The other files here therefore work by name, and also serve the command line.
 * They reach the table through `access.ts`, which `network.ts` and the table in memory implement.
 */
import { storedJson, toStored } from '../../definition/bigints.ts';
import { demand, taking } from '../../definition/checks.ts';
import { probe } from '../../definition/schemas.ts';
import { placesOf } from '../../definition/shapes.ts';
import type {
  DataDeclaration,
  StandardSchema,
  TableDefinition,
  TableOperation,
} from '../../definition/types.ts';
import type { OutcomeOptions } from '../requests/outcome.ts';
import type { SignedRequest } from '../requests/request.ts';
import { checkCall, type TablesOptions } from '../tables/options.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import { writeError } from '../tables/order/outcome.ts';
import { type TableSession, withSignal } from '../tables/session.ts';
import {
  namedTable,
  openSession,
  publicAccountOf,
  type TableAccount,
  tableAccountOf,
} from '../tables/tables.ts';
import type { TrustOption } from '../trust-option.ts';
import type { TableAccess, TableReadOptions } from './access.ts';
import { buildIndexes, runBulkOperation } from './bulk-calls.ts';
import {
  attemptTransaction,
  beforeWrite,
  type OperationOutcome,
  replyOrThrow,
  type SigningOptions,
  signCall,
  submitRequest,
  takingAtMost,
  untilFinish,
} from './calls.ts';
import type { TableClient } from './client-types.ts';
import { collectionOf, counterOf } from './collections.ts';
import { type EventReadOptions, followEvents, type OwnStream, readEvents } from './events.ts';
import { withHints } from './hints.ts';
import { importRows } from './import/import.ts';
import { withInputChecks } from './input-checks.ts';
import { liveReads, type WatchRead } from './live.ts';
import { networkAccess } from './network.ts';
import { askProgram } from './reads.ts';
import { scheduleClient } from './schedule.ts';
import { collectionWatchers, counterWatchers, queryWatchers } from './watch-methods.ts';

function refusable<Given extends unknown[]>(
  name: string,
  attempt: (...given: Given) => Promise<OperationOutcome>,
): object {
  const checked = takingAtMost(2, name, attempt);
  const call = async (...given: Given) => replyOrThrow(name, await checked(...given));
  return Object.assign(call, { attempt: checked });
}

/** A request has null in place of an omitted input, so it cannot carry a null that means something else. */
function checkNullInput(name: string, schema: StandardSchema): void {
  const ofNull = Object(probe(schema, null)).value;
  const omitted = Object(probe(schema, undefined)).value;
  const isAmbiguous =
    ofNull !== undefined && omitted !== undefined && storedJson(ofNull) !== storedJson(omitted);
  demand(
    !isAmbiguous,
    `a signed call cannot tell null from an omitted input: put the input of ${name} into an object`,
  );
}

function signedMethod(
  access: TableAccess,
  name: string,
  schema: StandardSchema | undefined,
): object {
  const sign = async (input: unknown, options?: Partial<SigningOptions>) => {
    if (input === null && schema !== undefined) checkNullInput(name, schema);
    return signCall(access, name, toStored(input, placesOf(schema)), options);
  };
  const attempt = async (
    input: unknown,
    { timeoutMs, signal, ...signing }: Partial<SigningOptions> & WriteDeadline = {},
  ) => submitRequest(access, await beforeWrite(() => sign(input, signing)), { timeoutMs, signal });
  const outcome = async (request: SignedRequest, options: OutcomeOptions = {}) => {
    demand(request?.key === name, `expected a request for ${name}`);
    return access.outcome(request, options);
  };
  return Object.assign(refusable(name, attempt), {
    sign: takingAtMost(2, 'sign', sign),
    outcome: takingAtMost(2, 'outcome', outcome),
  });
}

/** Converts the input of a write without waiting, so that calls keep their order. */
function storing<Options, Result>(
  stored: (input: unknown) => unknown,
  write: (input: unknown, options?: Options) => Promise<Result>,
): typeof write {
  return (input, options) => {
    try {
      return write(stored(input), options);
    } catch (error) {
      return Promise.reject(writeError(error, false));
    }
  };
}

function methodOf(
  { rows }: DataDeclaration,
  live: WatchRead,
  access: TableAccess,
  name: string,
  { kind, input }: TableOperation,
): object {
  const stored = (given: unknown): unknown => toStored(given, placesOf(input));
  switch (kind) {
    case 'scan':
      return refusable(
        name,
        storing(stored, attemptTransaction.bind(null, untilFinish(access), name)),
      );
    case 'transaction':
      return refusable(name, storing(stored, attemptTransaction.bind(null, access, name)));
    case 'signed':
      return signedMethod(access, name, input);
    case 'query': {
      const ask = (query: unknown, recency?: TableReadOptions) =>
        askProgram(access, { key: name, message: { query: stored(query) } }, recency, rows);
      return Object.assign(takingAtMost(2, name, ask), queryWatchers(live, name, rows, stored));
    }
    case 'bulk':
      return takingAtMost(2, name, storing(stored, runBulkOperation.bind(null, access, name)));
    case 'import':
      return takingAtMost(2, name, importRows.bind(null, access, name));
  }
}

function streamOf(access: TableAccess, stream: OwnStream, closed: AbortSignal): object {
  return {
    read: takingAtMost(1, 'read', readEvents.bind(null, access, stream)),
    follow: taking(1, 'follow', (options?: EventReadOptions) =>
      followEvents(access, stream, closed, options),
    ),
  };
}

/** @param closing - Is aborted by `$close`. */
export function typedClient<T extends TableDefinition>(
  { data, operations }: T,
  table: TableAccess,
  closing = new AbortController(),
): TableClient<T> {
  const access = withInputChecks(withHints(table, operations), operations);
  const live = liveReads(access, closing.signal);
  const each = <Part>(
    parts: Readonly<Record<string, Part>>,
    open: (access: TableAccess, name: string, part: Part) => object,
  ): object =>
    Object.fromEntries(Object.entries(parts).map(([name, one]) => [name, open(access, name, one)]));
  return {
    ...each(operations, methodOf.bind(null, data, live)),
    $rows: each(data.rows, (_, name) => ({
      ...collectionOf(access, name, data),
      ...collectionWatchers(live, name, data),
    })),
    $counters: each(data.counters ?? {}, (_, name) => ({
      ...counterOf(access, name),
      ...counterWatchers(live, name),
    })),
    $events: each(data.events ?? {}, (_, name, { schema }) =>
      streamOf(access, { name, schema }, closing.signal),
    ),
    $schedule: scheduleClient(access, operations),
    $submit: takingAtMost(2, '$submit', submitRequest.bind(null, access)),
    $reindex: takingAtMost(2, '$reindex', buildIndexes.bind(null, access)),
    $address: access.address,
    $writer: access.writer,
    $close: () => {
      closing.abort();
      return access.close();
    },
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
  const closing = new AbortController();
  const $tables = closableAccount(session, closing.signal);
  return { ...typedClient(definition, access, closing), $tables };
}

/** The untyped library, whose watchers end with the typed client. */
function closableAccount(session: TableSession, closed: AbortSignal): TableAccount {
  const { watch } = tableAccountOf(withSignal(session, closed));
  async function* untilClosed<T>(feed: AsyncIterable<T>): AsyncGenerator<T> {
    try {
      for await (const version of feed) {
        if (closed.aborted) return;
        yield version;
      }
    } catch (error) {
      if (!closed.aborted) throw error;
    }
  }
  return { ...publicAccountOf(session), watch: (...given) => untilClosed(watch(...given)) };
}
