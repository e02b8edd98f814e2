/** The read-only routes for tables, their transitions, orders and rows. Changes go through transactions. */

import { signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { transactionsIn } from '../../../protocol/ledger/block.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  type EndedOrder,
  orderEntryCodec,
  orderKeys,
  orderStore,
} from '../../../protocol/ledger/tables/order-store.ts';
import { approvalsOf } from '../../../protocol/ledger/tables/owners.ts';
import {
  separatorOf,
  type TableHead,
  type TransitionRecord,
  tableHeadCodec,
  tableKeys,
  transitionCodec,
} from '../../../protocol/ledger/tables/store.ts';
import type { TaskLedger } from '../../../protocol/ledger/tasks/store.ts';
import { recent } from '../../../protocol/lru.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import { configurationIn } from '../../../protocol/receipt/table/signed-decision.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { outcomesRootOf } from '../../../protocol/table/encoding/orders.ts';
import { orderOutcomesCodec } from '../../../protocol/table/transact/outcomes.ts';
import { orderProofsCodec } from '../../api-schema/order-proofs.ts';
import {
  attachedLogBytesMax,
  orderResultCodec,
  orderResultType,
} from '../../api-schema/order-result.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { callCandidateCountMax, decisionCountMax } from '../../api-schema/routes/tables.ts';
import { bytesType, cborType } from '../../api-schema/schemas.ts';
import {
  cidView,
  sizeView,
  type TableView,
  type TransitionView,
  transitionView,
} from '../../api-schema/table-views.ts';
import { isSliceOver, nextSlice, poll, withTimeout } from '../../base/async.ts';
import { isDefinitionProgram } from '../../program/definition-mark.ts';
import { recordOfReceipt } from '../tables/journal/journal.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { batchResponder, groupLogReader } from './group-logs.ts';
import { orderWaiter } from './order-waiters.ts';
import { bytesResponse, json, type ParamsOf, type Route, route } from './route.ts';
import { type RowSearch, searchRowChanges } from './row-changes.ts';
import { searchRowMessages } from './row-messages.ts';
import { finalFreshness } from './status-view.ts';
import { oldestRecord, type TableReader, tableAt, tableReader, unknown } from './table-pages.ts';
import { finalLedger, scheduleRoute, scheduleView } from './table-schedule.ts';
import { restoreRoutes, versionRoutes } from './table-versions.ts';
import { watchRoute } from './table-watchers.ts';

export function tableRoutes(deps: ApiDeps): readonly Route[] {
  const reader = tableReader(deps.node);
  return [
    ...headRoutes(deps),
    definitionRoute(deps, reader),
    ...transitionRoutes(deps, reader),
    ...orderRoutes(deps, reader),
    ...callRoutes(deps),
    rowRoute(deps, reader),
    ...rowHistoryRoutes(deps, reader),
    ...versionRoutes(deps, reader),
    watchRoute(deps),
    scheduleRoute(deps),
    ...restoreRoutes(deps, reader),
  ];
}

function headRoutes({ node }: ApiDeps): readonly Route[] {
  return [
    route(routes.tables, async ({ query: { cursor, limit, owner } }) => {
      const freshness = finalFreshness(node);
      const ledger = finalLedger(node);
      const listed: ReturnType<typeof tableAt>[] = [];
      let next: string | null = null;
      for (const address of node.tables.addresses(cursor, owner)) {
        if (listed.length === limit) {
          next = address;
          break;
        }
        listed.push(tableAt(node, address));
      }
      const data: TableView[] = [];
      for (const table of listed) {
        if (isSliceOver()) await nextSlice();
        data.push(tableView(table, ledger));
      }
      return json({ data, next, ...freshness });
    }),
    route(routes.table, ({ params }) =>
      json({
        ...tableView(tableAt(node, params.address), finalLedger(node)),
        ...finalFreshness(node),
      }),
    ),
    route(routes.tableChanges, async ({ params, query }) =>
      json({
        ...finalFreshness(node),
        ...(await node.adminChanges(tableAt(node, params.address).table, query)),
      }),
    ),
    route(routes.tableDecisions, async ({ params: { address, height, account } }) => {
      const { table } = tableAt(node, address);
      const { block } = (await node.block(height)) ?? unknown(`no block at height ${height}`);
      const data = transactionsIn(block.items)
        .filter((one) => configurationIn(one, table) && hex(one.transaction.account) === account)
        .slice(0, decisionCountMax)
        .map((one) => hex(signedTransactionCodec.encode(one)));
      return json({ data });
    }),
    route(routes.tableHoldings, async ({ params, request }) => {
      const { table, head } = tableAt(node, params.address);
      const data = await node.tables.holdings(table, request.signal);
      if (data !== null) return json({ data, next: null });
      throw new ApiServerError({ code: 'API_TABLE_UNAVAILABLE', cid: cidView(head.root) });
    }),
  ];
}

const checkedProgramCountMax = 4_096;

/** A typed client needs this program for its queries, so the scope `read` may get it, unlike other blobs. */
function definitionRoute({ node }: ApiDeps, reader: TableReader): Route {
  // A program with very many sections takes long to check, and anyone may ask for it again and again.
  const verdicts = recent<boolean>(checkedProgramCountMax);
  return route(routes.tableDefinition, async ({ params: { address, cid }, request }) => {
    const { table, head } = tableAt(node, address);
    if (head.isDeleted) unknown(`no table at ${address}: it was deleted`);
    if (head.program === null || cidView(head.program) !== cid)
      throw new ApiServerError({ code: 'API_BLOB_UNKNOWN', cid });
    // An owner can name any blob as the program, even someone else's input file.
    const program = await reader.blob(table, head.program, request.signal, programBytesMax);
    const isDefinition = verdicts.get(cid) ?? isDefinitionProgram(program);
    verdicts.set(cid, isDefinition);
    if (!isDefinition) unknown(`no definition in the table at ${address}`);
    return bytesResponse(program, bytesType);
  });
}

function tableView(found: ReturnType<typeof tableAt>, ledger: TaskLedger): TableView {
  const { header, cursor, table, head, retention, work } = found;
  return {
    address: hex(table),
    owner: hex(head.owner),
    name: head.name,
    program: head.program && cidView(head.program),
    writers: head.writers?.map(hex) ?? null,
    ...(head.control && {
      control: { ...head.control, owners: head.control.owners.map(hex) },
      approvals: approvalsOf({ cursor, timeMs: header.timeMs }, table).pending.map((one) => ({
        ...one,
        owner: hex(one.owner),
        id: hex(one.id),
      })),
    }),
    loss: `1e-${head.lossExponent}`,
    adversary: head.adversary,
    tableFormat: formatOf(head),
    separator: separatorOf(head),
    version: head.version,
    ...sizeView(head),
    deposit: `${head.deposit}`,
    transitions: head.transitions,
    deleted: head.isDeleted,
    ...work(),
    schedule: scheduleView(ledger, table),
    retention: retention(),
    height: header.height,
    timeMs: header.timeMs,
  };
}

function refusalsOf(reader: TableReader, record: TransitionRecord): Uint8Array | null {
  if (reader.of(record).lacksRefusals(record))
    unknown('no list of these refusals: ask for the refusals or the outcomes of each order');
  return record.refusals;
}

function transitionRoutes({ node, stateProof }: ApiDeps, reader: TableReader): readonly Route[] {
  const batchResponse = batchResponder();
  const recordAt = ({
    address,
    number,
  }: ParamsOf<typeof routes.transitionReceipt>): TransitionRecord => {
    const { store, table } = tableAt(node, address);
    const record = store.transition(table, number).get();
    return record?.number === number ? record : unknown(`no record of a transition ${number}`);
  };
  return [
    route(
      routes.transitions,
      async ({ params, query: { cursor = Infinity, limit, since = 0, ...wanted } }) => {
        const { store, table, head } = tableAt(node, params.address);
        const freshness = finalFreshness(node);
        const minNumber = Math.max(since, oldestRecord(head));
        const data: TransitionView[] = [];
        for (let at = Math.min(cursor, head.transitions - 1); at >= minNumber; at--) {
          if (data.length === limit) return json({ data, next: `${at}`, ...freshness });
          if (isSliceOver()) await nextSlice();
          const record = store.transition(table, at).existing();
          const own = { writer: hex(record.writer), tag: `${record.tag}`, version: record.version };
          if (Object.entries(wanted).every(([name, one]) => own[name as keyof typeof own] === one))
            data.push(transitionView(record));
        }
        return json({ data, next: null, ...freshness });
      },
    ),
    route(routes.transitionReceipt, async ({ params }) => {
      const isOverwritten = params.number < oldestRecord(tableAt(node, params.address).head);
      const kept =
        isOverwritten && (await node.tables.journal.receipt(unhex(params.address)!, params.number));
      if (kept) return bytesResponse(kept, cborType);
      const { number } = recordAt(params);
      const state = await stateProof(tableKeys.transition(unhex(params.address)!, number));
      const { value } = stateProofCodec.decode(state);
      // Proofs come from the state on disk, which can be a block behind.
      if (value === null || transitionCodec.decode(value).number !== number)
        throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'storing the record' });
      return bytesResponse(issueTableProof(state, { kind: 'transition' }), cborType);
    }),
    route(routes.transitionCost, ({ params: { address, number } }) =>
      json(
        node.transitionCost(unhex(address)!, number) ??
          unknown(`no cost on record for transition ${number}`),
      ),
    ),
    route(routes.transitionBatch, async ({ params, request }) => {
      const kept = await node.tables.journal.input(unhex(params.address)!, params.number);
      if (kept !== null) return batchResponse(kept, request);
      const { cid } = recordAt(params).batch ?? unknown(`no batch in transition ${params.number}`);
      const bytes = await reader.blob(unhex(params.address)!, cid, request.signal);
      return batchResponse(bytes, request);
    }),
    route(routes.transitionProgram, async ({ params, request }) => {
      const table = unhex(params.address)!;
      const kept = await node.tables.journal.receipt(table, params.number);
      const { program, outcome } = kept ? recordOfReceipt(kept) : recordAt(params);
      // Only a completed transition shows that the blob is a program, and not someone's input file.
      if (program === null || outcome.kind !== 'done')
        unknown(`no program that transition ${params.number} ran`);
      const archived = await node.tables.journal.program(program);
      return bytesResponse(
        archived ?? (await reader.blob(table, program, request.signal)),
        bytesType,
      );
    }),
    route(routes.transitionRefusals, async ({ params, request }) => {
      const refusals = refusalsOf(reader, recordAt(params));
      const bytes = await reader.blob(unhex(params.address)!, refusals, request.signal);
      return bytesResponse(bytes, bytesType);
    }),
  ];
}

/** Milliseconds to wait for an order that is in no block. Its writer may then have to bid again. */
const arrivalMsMax = 3_000;
/** Milliseconds that a receipt waits for its outcomes, which the node may have to get from a distant peer. */
const attachMsMax = 500;

function orderRoutes({ node, stateProof }: ApiDeps, reader: TableReader): readonly Route[] {
  const awaitEnd = orderWaiter(node);
  const readLog = groupLogReader(node, reader.blob);
  const orderAt = ({ address, writer, tag }: ParamsOf<typeof routes.orderReceipt>) => {
    const order = { table: unhex(address)!, writer: unhex(writer)!, tag: BigInt(tag) };
    const read = () =>
      orderStore(new StateCursor(node.state().final.map), order.table).order(order).get();
    return { order, read };
  };
  const readOutcomes = async (table: Uint8Array, entry: EndedOrder, signal: AbortSignal) => {
    if (outcomesRootOf(entry) === null || entry.log === null)
      unknown(`no outcomes of transactions with the tag ${entry.record.tag}`);
    const log = await readLog(table, entry.record.number, entry.log.cid, signal);
    const lines = log?.orders[entry.place]?.lines;
    const outcomes = log?.outcomes?.[entry.place];
    if (lines === undefined || outcomes === undefined)
      unknown('no outcomes in the log of the group');
    return orderOutcomesCodec.encode({ lines, outcomes });
  };
  /** Null unless the client accepts them with the receipt, and they are available soon. Never rejects. */
  const attachedOutcomes = async (table: Uint8Array, entry: EndedOrder, request: Request) => {
    const isAccepted = request.headers.get('accept')?.includes(orderResultType) === true;
    const isShort = entry.log !== null && entry.log.bytes <= attachedLogBytesMax;
    if (!isAccepted || !isShort || outcomesRootOf(entry) === null) return null;
    // After a failure, the client asks for the outcomes alone, and then gets the error.
    const outcomes = readOutcomes(table, entry, request.signal).catch(() => null);
    return withTimeout(outcomes, attachMsMax, () => null);
  };
  return [
    route(routes.orderReceipt, async ({ params, query: { waitMs }, request }) => {
      const { signal } = request;
      const { order, read } = orderAt(params);
      let entry = read();
      const arrivalMs = entry === null ? Math.min(waitMs, arrivalMsMax) : 0;
      if (entry === null) entry = await awaitEnd(order, arrivalMs, signal).then(read);
      if (entry?.kind === 'waiting')
        entry = await awaitEnd(order, waitMs - arrivalMs, signal).then(read);
      if (entry === null) unknown(`no order with the tag ${order.tag}`);
      if (entry.kind === 'waiting') return new Response(null, { status: 204 });
      const [outcomes, state] = await Promise.all([
        attachedOutcomes(order.table, entry, request),
        stateProof(orderKeys.order(order.table, order)),
      ]);
      const { value } = stateProofCodec.decode(state);
      if (value === null || orderEntryCodec.decode(value).kind !== 'ended')
        throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'storing the outcome' });
      const receipt = issueTableProof(state, { kind: 'order' });
      return outcomes === null
        ? bytesResponse(receipt, cborType)
        : bytesResponse(orderResultCodec.encode({ receipt, outcomes }), orderResultType);
    }),
    route(routes.orderRefusals, async ({ params, request: { signal } }) => {
      const { order, read } = orderAt(params);
      const entry = read();
      if (entry?.kind !== 'ended') unknown(`no outcome of an order with the tag ${order.tag}`);
      return bytesResponse(
        await reader.blob(order.table, refusalsOf(reader, entry.record), signal),
        bytesType,
      );
    }),
    route(routes.orderOutcomes, async ({ params, request: { signal } }) => {
      const { order, read } = orderAt(params);
      const entry = read();
      if (entry?.kind !== 'ended') unknown(`no outcomes of transactions with the tag ${order.tag}`);
      return bytesResponse(await readOutcomes(order.table, entry, signal), cborType);
    }),
  ];
}

/** Maximum concurrent reads of the proofs of orders. One that the journal cannot answer reads a log. */
const orderProofReadCountMax = 16;

function callRoutes({ node }: ApiDeps): readonly Route[] {
  const reads = places(orderProofReadCountMax, 'reads of the proofs of orders');
  return [
    route(routes.transitionOrders, ({ params: { address, number } }) =>
      reads(async () => {
        const proofs = await node.tables.orderProofs(tableAt(node, address).table, number);
        if (proofs === null) unknown(`no proof of the orders of transition ${number} on this node`);
        return bytesResponse(orderProofsCodec.encode(proofs), cborType);
      }),
    ),
    route(routes.tableCalls, async ({ params, query }) => {
      const { journal } = node.tables;
      const { table, head } = tableAt(node, params.address);
      if (!journal.isArchive) throw new ApiServerError({ code: 'API_NOT_ARCHIVE' });
      // A caller may ask as soon as its write has returned.
      const unwritten = () => Math.max(0, head.transitions - (journal.next(table) ?? 0));
      await poll(() => unwritten() === 0 || undefined, { intervalMs: 20, timeoutMs: arrivalMsMax });
      const incomplete = journal
        .holes(table)
        .reduce((sum, { from, to }) => sum + to - from, unwritten());
      const found = await journal.callsWithId(table, query.id, callCandidateCountMax);
      if (found === null)
        throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'reading the journal' });
      return json({ candidates: [...new Set(found)].sort((a, b) => a - b), incomplete });
    }),
  ];
}

function rowRoute({ node, stateProof }: ApiDeps, reader: TableReader): Route {
  return route(
    routes.tableRow,
    async ({ params: { address }, query: { key, proof }, request: { signal } }) => {
      const { table, head: latest } = tableAt(node, address);
      const freshness = finalFreshness(node);
      const state = proof === 'true' ? await stateProof(tableKeys.head(table)) : null;
      // The page must belong to the proved head, even if a later head is final by now.
      const head = state === null ? latest : headIn(state);
      if (head.isDeleted) unknown(`no table at ${address}: it was deleted`);
      const row = await reader.of(head).row({ table, head, key }, signal);
      if (state !== null) return bytesResponse(await row.proof(state), cborType);
      const value = parseJson(row.value());
      return json({ key, value, version: head.version, root: cidView(head.root), ...freshness });
    },
  );
}

/** Maximum concurrent searches in the history of a row. Each reads one version or input after another. */
const rowSearchCountMax = 2;

function rowHistoryRoutes({ node }: ApiDeps, reader: TableReader): readonly Route[] {
  const searches = places(rowSearchCountMax, 'searches in the history of a row');
  const answer = (
    address: string,
    { key, before = Infinity }: { readonly key: string; readonly before?: number | undefined },
    run: (search: RowSearch) => Promise<object>,
  ): Promise<Response> =>
    searches(async () => {
      const { store, table, head } = tableAt(node, address);
      if (head.isDeleted) unknown(`no table at ${address}: it was deleted`);
      return json(await run({ store, table, head, key, before }));
    });
  return [
    route(routes.rowChanges, ({ params, query, request }) =>
      answer(params.address, query, (search) => searchRowChanges(reader, search, request.signal)),
    ),
    route(routes.rowMessages, ({ params, query, request }) =>
      answer(params.address, query, (search) =>
        searchRowMessages(node.tables.journal, search, request.signal),
      ),
    ),
  ];
}

function headIn(state: Uint8Array): TableHead {
  const { value } = stateProofCodec.decode(state);
  if (value === null) throw new ApiServerError({ code: 'API_TOO_SLOW', what: 'storing the table' });
  return tableHeadCodec.decode(value);
}
