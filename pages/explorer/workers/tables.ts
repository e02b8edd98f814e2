/** The worker that reads tables and lanes. What it returns is verified, unless it says otherwise. */
import '../zod-setup.ts';

import { searchedInputBytesMax } from '../../../node/api-schema/routes/tables.ts';
import { cidView } from '../../../node/api-schema/table-views.ts';
import { versionDetails } from '../../../node/client/feed/one-version.ts';
import { nodeSource } from '../../../node/client/feed/source.ts';
import { provedLanes, verifiedSplit } from '../../../node/client/split/job.ts';
import { transitionSplit } from '../../../node/client/split/transition.ts';
import { tableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { stateProofIn } from '../../../node/client/tables/read/many-rows.ts';
import { openVersion, provedRow } from '../../../node/client/tables/read/read.ts';
import { rangeByUserKeys } from '../../../node/client/tables/read/user-keys.ts';
import { openSession, tableAccountOf } from '../../../node/client/tables/tables.ts';
import { formatText } from '../../../node/client/tables/text.ts';
import { openLatest } from '../../../node/client/typed/open-version.ts';
import { outlineIn } from '../../../node/client/typed/outline.ts';
import { readRows } from '../../../node/client/typed/reads.ts';
import { confidenceSentences } from '../../../node/verifier/confidence.ts';
import { explainProof } from '../../../node/verifier/explain/explain.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { portableSuite } from '../../../protocol/crypto/signature.ts';
import { parseJson } from '../../../protocol/json.ts';
import { separatorOf } from '../../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { headTerms } from '../../../protocol/receipt/table/audit.ts';
import { otherRowCount } from '../../../protocol/receipt/table/rows-proof.ts';
import type { ProofTrace } from '../../../protocol/receipt/trace.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { clientOf, type NodeAccess } from '../access.ts';
import { byCall, callHistory, versionsToRerun } from './call-changes.ts';
import {
  type CallName,
  type ListedTransition,
  provedCall,
  reportedCalls,
  verifyCalls,
} from './calls.ts';
import { type CollectionsTask, readCollections } from './collections.ts';
import { checkedOutline, type OperationTask, runOperation } from './operations.ts';
import { type RowPosition, rowHistory } from './row-history.ts';
import { rowMessages } from './row-messages.ts';
import { report, serveTasks } from './serve.ts';

type RowName = { readonly table: string; readonly key: string; readonly at: number | undefined };
type HistoryName = Omit<RowName, 'at'> & { from: RowPosition | undefined; isQuick: boolean };
type MessagesName = Omit<RowName, 'at'> & { readonly before: number };
type RangeName = {
  readonly table: string;
  readonly prefix: string;
  readonly after: string | undefined;
  readonly limit: number;
};

type CallsName = { readonly transitions: readonly ListedTransition[]; readonly limit: number };

const sessionOf = (access: NodeAccess, keys?: ReturnType<typeof devAccount>) =>
  openSession({ node: clientOf(access), trust: access.trust ?? undefined, keys });

const tasks = {
  /** The latest head, and some rows in the order of their pages. */
  table: async (
    {
      table,
      from,
      count,
    }: { readonly table: string; readonly from: number; readonly count: number },
    access: NodeAccess,
  ) => {
    const session = await sessionOf(access);
    const { head, proof, blockTimeMs, staleWarning } = await provedRow(session, unhex(table)!, '-');
    const opened = count > 0 ? await openVersion(session, unhex(table)!, head) : null;
    const pages = opened?.pages ?? [];
    const rows: (readonly [key: string, value: unknown])[] = [];
    for (
      let index = 0, skipped = from;
      index < pages.length && rows.length < count;
      skipped -= pages[index++]!.rows
    ) {
      if (skipped >= pages[index]!.rows) continue;
      const lines = linesOfBytes(await opened!.page(index))
        .slice(Math.max(0, skipped))
        .slice(0, count - rows.length);
      rows.push(...lines.map((line) => parseJson(line) as [string, unknown]));
    }
    const { name, version, control } = head;
    const history = stateProofCodec.decode(stateProofIn(proof));
    const terms = { ...headTerms(head, history.version), subject: 'each version' };
    return {
      name,
      version,
      guarantee: confidenceSentences({ kind: 'state', terms }, history).join(' '),
      format: formatText({ tableFormat: head.format, separator: separatorOf(head) }),
      rowCount: head.rows,
      bytes: head.bytes,
      owners: (control?.owners ?? [head.owner]).map(hex),
      control,
      writers: head.writers?.map(hex) ?? null,
      program: head.program && cidView(head.program),
      blockTimeMs,
      staleWarning,
      rows,
    };
  },
  describe: async (table: string, access: NodeAccess) =>
    checkedOutline(await outlineIn(await openLatest(await sessionOf(access), unhex(table)!, {}))),
  collections: async (task: CollectionsTask & { readonly table: string }, access: NodeAccess) => {
    const opened = await openLatest(await sessionOf(access), unhex(task.table)!, {});
    const { version, rowCount: storedCount } = opened;
    return { version, storedCount, ...(await readCollections(opened, task)) };
  },
  presentKeys: async (
    { table, keys }: { readonly table: string; readonly keys: readonly string[] },
    access: NodeAccess,
  ) => {
    const values = await readRows(
      await openLatest(await sessionOf(access), unhex(table)!, {}),
      keys,
    );
    return keys.filter((_, at) => values[at] !== null);
  },
  calls: async ({ transitions, limit }: CallsName, access: NodeAccess) => {
    const { list, read } = await reportedCalls(
      tableEndpoints(clientOf(access)),
      transitions,
      limit,
    );
    report(list);
    await verifyCalls(await sessionOf(access), read);
    return list;
  },
  call: async (name: CallName, access: NodeAccess) =>
    provedCall(await sessionOf(access), name, report),
  /** Any end user can sign a call, so the first account sends those. */
  operation: async (task: OperationTask, access: NodeAccess) => {
    const keys = devAccount(task.kind === 'signed' ? 0 : task.account);
    return runOperation(await sessionOf(access, keys), task);
  },
  row: async ({ table, key, at }: RowName, access: NodeAccess) => {
    const trace: ProofTrace = [];
    const tables = tableAccountOf({ ...(await sessionOf(access)), trace });
    const read = await (at === undefined
      ? tables.get(table, key)
      : tables.getMany(table, [key], { at }));
    const { key: storedKey, value } = 'rows' in read ? read.rows[0]! : read;
    const { version, proof, staleWarning } = read;
    // Finding an earlier version takes further proofs. That of the row is verified last.
    const links = trace.slice(trace.findLastIndex(({ name }) => name === 'trust'));
    return {
      storedKey,
      value,
      version,
      proof,
      staleWarning,
      explanation: explainProof(links, []),
      otherCount: otherRowCount(proof, Number(value !== null)),
    };
  },
  history: async ({ table: address, key, from, isQuick }: HistoryName, access: NodeAccess) => {
    const session = await sessionOf(access);
    const table = unhex(address)!;
    const source = nodeSource(session, table);
    const row = { table, key };
    const net = await rowHistory(session, source, row, from);
    return callHistory(session, source, row, await versionsToRerun(source, net, isQuick));
  },
  messages: async ({ table: address, key, before }: MessagesName, access: NodeAccess) => {
    const session = await sessionOf(access);
    const table = unhex(address)!;
    const source = nodeSource(session, table, searchedInputBytesMax);
    return rowMessages(session, source, { table, key }, before);
  },
  range: async ({ table, prefix, ...options }: RangeName, access: NodeAccess) =>
    rangeByUserKeys(await sessionOf(access), unhex(table)!, prefix, options),
  statement: async ({ table, key, at }: RowName, access: NodeAccess) =>
    tableAccountOf(await sessionOf(access)).statement(table, key, { at }),
  version: async (
    { table, version }: { readonly table: string; readonly version: number },
    access: NodeAccess,
  ) => byCall(await versionDetails(await sessionOf(access), unhex(table)!, version)),
  split: async (
    { table, number }: { readonly table: string; readonly number: number },
    access: NodeAccess,
  ) => transitionSplit(await sessionOf(access), unhex(table)!, number),
  /** It opens no session, because a network with early rules has jobs but no tables. */
  lanes: async (job: string, access: NodeAccess) => {
    const node = clientOf(access);
    const trust = parseTrust(access.trust ?? (await node.trust()));
    const { signal } = new AbortController();
    return verifiedSplit(
      job,
      await provedLanes({ node, trust, suite: portableSuite, signal }, job),
    );
  },
};

export type TableTasks = typeof tasks;
serveTasks(tasks);
