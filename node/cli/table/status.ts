/** The command `table status`, and the lines that describe a table. */

import { ProtocolError } from '../../../protocol/errors.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import {
  retentionText,
  type TableHoldingView,
  type TableView,
} from '../../api-schema/table-views.ts';
import {
  batchText,
  formatText,
  howMany,
  redrawText,
  stageText,
  versionText,
} from '../../client/tables/text.ts';
import { shortAccount } from '../connection/admin-log.ts';
import { defineCommand } from '../frame/command.ts';
import { readTrust } from '../verify/read-proof.ts';
import { printResult, tableArgument as table, tableOptions, withTables } from './open.ts';
import { ownerLines } from './owners.ts';
import { pendingLines } from './pending.ts';
import { scheduleLines } from './schedule-lines.ts';

export function tableLines(view: TableView, trust: Trust | null): readonly string[] {
  const { run } = view;
  const writers = view.writers?.map((key) => shortAccount(key, trust, key)) ?? null;
  const unlisted = (view.waitingOrders ?? 0) - view.queue.filter(({ order }) => order).length;
  const requestText = (one: TableView['queue'][number]): string =>
    one.group
      ? batchText(one)
      : `${batchText(one)} by ${shortAccount(one.writer, trust)}, tag ${one.tag}`;
  return [
    `table    ${view.name}, ${view.address}`,
    ...ownerLines(view, trust),
    `writers  ${writers === null ? 'anybody' : [view.control ? 'the owners' : 'the owner', ...writers].join(', ')}`,
    `program  ${view.program ?? 'none'}`,
    `risk     error probability ${view.loss}, adversary ${view.adversary}`,
    `format   ${formatText(view)}`,
    `state    ${versionText(view)}, ${howMany(view.bytes, 'byte')}, deposit ${view.deposit}`,
    `root     ${view.root}`,
    ...(run === null
      ? []
      : [
          `running  ${[requestText(run), stageText(run), redrawText(run)].filter(Boolean).join('; ')}`,
        ]),
    ...(run?.job ? [`job      ${run.job}`] : []),
    ...view.queue.map((one) => `queued   ${requestText(one)}`),
    ...(unlisted > 0 ? [`queued   and ${howMany(unlisted, 'more write')}`] : []),
    ...(view.retention ? [`history  ${retentionText(view.retention, view.timeMs)}`] : []),
  ];
}

function holdingLine(
  { seat, due, held }: TableHoldingView,
  { tableFormat }: Pick<TableView, 'tableFormat'>,
): string {
  const has = held === null ? 'did not respond when asked about' : `has ${held} of`;
  return `stored   validator ${seat} ${has} its ${howMany(due, tableFormat === 2 ? 'bucket' : 'page')}`;
}

/** One line for all validators that have their whole share, unless `showsAll`, and one for each other. */
export function holdingLines(
  holdings: readonly TableHoldingView[],
  view: Pick<TableView, 'tableFormat'>,
  showsAll: boolean,
): readonly string[] {
  const holders = holdings.filter(({ due }) => due > 0);
  const listed = holders.filter(({ due, held }) => showsAll || held !== due);
  const completeCount = holders.length - listed.length;
  return [
    ...(completeCount > 0
      ? [`stored   no row is missing on ${howMany(completeCount, 'validator')}`]
      : []),
    ...listed.map((one) => holdingLine(one, view)),
  ];
}

export const tableStatus = defineCommand({
  name: 'table status',
  summary:
    'Show a table, its running and queued writes, its schedule, and which validators store its rows.',
  examples: [['anwansi table status shop -v', 'Also the share of each validator.']],
  arguments: { table },
  options: tableOptions,
  run: (context, values) =>
    withTables(context, values, 'report', async ({ tables, table, session }) => {
      const view = await tables.status(table);
      session.warnOfSpace?.(await session.node.status({ signal: context.signal }));
      const unlessFailed = <T>(what: string, read: Promise<T>): Promise<T | null> =>
        read.catch((error: unknown) => {
          if (!(error instanceof ProtocolError) || context.signal.aborted) throw error;
          context.output.warn(`its ${what} are not known: ${error.message}`);
          return null;
        });
      const holdings = await unlessFailed('holders', tables.holdings(table));
      const scheduled = view.schedule
        ? await unlessFailed('scheduled calls', session.ask.schedule(tables.address(table)))
        : null;
      const schedule = view.schedule && { ...view.schedule, ...scheduled };
      const holders = holdingLines(holdings ?? [], view, context.output.verbose);
      // The status is not verified, so the trust file gives only the names.
      const trust = await readTrust(values.trust ?? null, context).catch((error: Error) => {
        context.output.warn(`accounts have no names: ${error.message}`);
        return null;
      });
      const { pendingChanges } = await import('../../client/tables/admin/decisions.ts');
      const { approvals = [], control } = view;
      const pending = await pendingChanges(
        session,
        tables.address(table),
        approvals,
        control?.threshold ?? 0,
      );
      printResult(context, { ...view, schedule, holdings, pending }, [
        ...tableLines(view, trust),
        ...scheduleLines(view, scheduled),
        ...holders,
        ...pending.flatMap((one) => pendingLines(one, trust)),
      ]);
    }),
});
