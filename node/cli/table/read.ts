/** The read-only `table` commands. */

import { pipeline } from 'node:stream/promises';
import { hex } from '../../../protocol/bytes.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { Freshness } from '../../api-schema/freshness.ts';
import type { TransitionView } from '../../api-schema/table-views.ts';
import { currentRead } from '../../client/http/latest.ts';
import type { ManyRows } from '../../client/tables/read/many-rows.ts';
import { checkNoOtherRows } from '../../client/tables/read/other-rows.ts';
import { readByUserKeys } from '../../client/tables/read/user-keys.ts';
import { howMany, versionText } from '../../client/tables/text.ts';
import { checkedKey } from '../../verifier/tables/batch.ts';
import { keysOf } from '../account/keys.ts';
import {
  type AdminChanges,
  adminChangeLine,
  adminLogNote,
  readAdminChanges,
} from '../connection/admin-log.ts';
import { latestList, maxAge } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { streamToTarget } from '../frame/files.ts';
import { otherRowsOption, proofOption, saveProof } from '../frame/proof-file.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { outputOptions } from '../job/sql-output.ts';
import { archivedVersion, parseVersionOrTime, versionOnNode, versionOptions } from './archive.ts';
import { tableAudit } from './audit.ts';
import { hashingRows, isRestorable } from './backup.ts';
import { jsonLinesOf, type OpenRows, type RowEncoder, rowEncoder } from './export-formats.ts';
import { openRowsFile } from './input-file.ts';
import {
  countOption,
  fileOption,
  printResult,
  tableArgument as table,
  tableOptions,
  withTables,
} from './open.ts';
import {
  outcomeOptions,
  printOutcome,
  printRange,
  rangeOptions,
  refuseOptions,
} from './part-proofs.ts';
import { rowShower, showOptions } from './private-fields.ts';
import { showSplit } from './split-lines.ts';
import { tableStatus } from './status.ts';
import { printVersion, transitionLine } from './version-lines.ts';

type ProvedRow = Pick<ManyRows, 'version' | 'proof'> & ManyRows['rows'][number];

const oneRow = ({ rows, ...rest }: ManyRows): ProvedRow => ({ ...rows[0]!, ...rest });

const get = defineCommand({
  name: 'table get',
  summary:
    'Print a row, or a range of rows, after checking its proof; null if there is no such row.',
  examples: [
    ['anwansi table get shop accounts:ama --proof row.proof', 'For `anwansi verify`.'],
    ['anwansi table get shop accounts:ama --statement ama.statement', 'For a customer.'],
    ['anwansi table get shop accounts:ama --at 6', 'As it was in version 6.'],
    ['anwansi table get shop accounts:ama --mirror shop.db --at 2026-06-30T23:59Z', 'Offline.'],
    ['anwansi table get registry ama/ --range --proof ama.proof', 'All rows with this prefix.'],
    ['anwansi table get deals deal-1 --group-key deal.key', 'With its private fields.'],
  ],
  arguments: {
    table,
    key: { kind: 'text', describe: 'Key of the row. For a definition, COLLECTION:ID.' },
  },
  options: {
    ...tableOptions,
    ...versionOptions,
    maxAge,
    ...rangeOptions,
    ...showOptions,
    proof: proofOption,
    allowOtherRows: otherRowsOption,
    statement: {
      ...proofOption,
      describe: 'Output file for a statement, which shows only this row. Validators sign it.',
    },
  },
  run: async (context, values) => {
    const { key, mirror } = values;
    const { output } = context;
    for (const path of [values.proof, values.statement])
      if (path !== undefined) await checkTarget(path);
    const show = await rowShower(context, values);
    if (values.range) {
      refuseOptions(values, ['at', 'mirror', 'statement', 'opening'], 'does not work with --range');
      return withTables(context, values, 'read', (opened) =>
        printRange(context, opened, values, show),
      );
    }
    refuseOptions(values, ['from', 'after', 'limit'], 'needs --range');
    const report = async (
      address: Uint8Array,
      { proof, ...row }: ProvedRow,
      statement?: Uint8Array,
    ): Promise<void> => {
      if (values.proof !== undefined && !values.allowOtherRows)
        checkNoOtherRows(proof, Number(row.value !== null));
      const { shown, json } = await show(address, row);
      if (statement !== undefined) await saveProof(values.statement!, statement, output);
      if (values.proof !== undefined) await saveProof(values.proof, proof, output);
      printResult(context, { ...row, ...json }, [JSON.stringify(shown)]);
    };
    checkedKey(key, null);
    const archived =
      mirror === undefined ? undefined : await archivedVersion(context, mirror, values);
    const known = archived && oneRow(await readByUserKeys(null, [key], archived.prove));
    if (known && values.statement === undefined) return report(archived.table, known);
    const wanted = archived ? undefined : parseVersionOrTime(values.at);
    const named = { ...values, table: archived ? hex(archived.table) : values.table };
    return withTables(context, named, 'read', async ({ tables, table, session }) => {
      const address = tables.address(table);
      const at = await versionOnNode(session, address, wanted);
      const row =
        known ??
        (at === undefined
          ? await tables.get(table, key)
          : oneRow(await tables.getMany(table, [key], { at })));
      if (values.statement === undefined) return report(address, row);
      const { statementOfProof } = await import('../../client/tables/read/statements.ts');
      const { statement } = await statementOfProof(session, address, row.version, row.proof);
      return report(address, row, statement);
    });
  },
});

const exportRows = defineCommand({
  name: 'table export',
  summary: 'Export all rows of a version, verified against its root.',
  examples: [
    ['anwansi table export shop', 'Lines of {"key":…,"value":…}.'],
    ['anwansi table export shop --at before --out old.jsonl', 'The version before the latest.'],
    ['anwansi table export shop --out shop.csv --bom', 'For Excel.'],
  ],
  arguments: { table },
  options: {
    ...tableOptions,
    ...versionOptions,
    maxAge,
    out: {
      ...fileOption(
        'Output file, written once the export is complete. It has JSON Lines, unless it is named .csv, .tsv or .parquet. Add .gz or .zst to compress a text format.',
      ),
      orOutput: true,
    },
    rawStrings: outputOptions.rawStrings,
    bom: outputOptions.bom,
  },
  run: async (context, values) => {
    const { out = '-', mirror } = values;
    const encoder = rowEncoder(out, values, context.output.warn);
    if (out !== '-') await checkTarget(out);
    if (mirror === undefined) {
      const wanted = parseVersionOrTime(values.at);
      return withTables(context, values, 'read', async ({ tables, table, session }) => {
        const at = await versionOnNode(session, tables.address(table), wanted);
        const rows = await tables.rows(table, at);
        await writeRows(context, out, encoder, () => rows, rows);
      });
    }
    const archived = await archivedVersion(context, mirror, values);
    const { version, root, pages } = archived;
    const { rowsOfPages } = await import('../../client/tables/read/many-rows.ts');
    const count = pages.reduce((sum, page) => sum + page.rows, 0);
    await writeRows(context, out, encoder, () => rowsOfPages(archived), { version, root, count });
  },
});

/** A version from a mirror has no freshness. */
type ExportedVersion = Partial<Freshness> &
  Pick<ManyRows, 'version' | 'root'> & { readonly count: number };

async function writeRows(
  context: Context,
  out: string,
  { encode, compressor, isExact }: RowEncoder,
  open: OpenRows,
  { version, root, count, blockTimeMs, staleWarning }: ExportedVersion,
): Promise<void> {
  const { output, signal } = context;
  if (out !== '-') {
    let digest = '';
    const rows: OpenRows = isExact ? open : () => hashingRows(open(), (end) => (digest = end));
    await streamToTarget(out, context, (file) =>
      compressor === undefined
        ? pipeline(encode(rows), file, { signal })
        : pipeline(encode(rows), compressor(), file, { signal }),
    );
    if (!isExact) await reportRestorable(context, out, digest);
  } else
    for await (const part of output.json ? open() : jsonLinesOf(open())) {
      output.event(part, typeof part === 'string' ? part.slice(0, -1) : '');
      signal.throwIfAborted();
    }
  output.note(`${howMany(count, 'row')} of version ${version}, root ${root}`);
  if (output.json) output.result({ version, root, rows: count, blockTimeMs, staleWarning }, '');
}

/** Reads an export with columns back, because a backup must not fail only when it is needed. */
async function reportRestorable(context: Context, out: string, digest: string): Promise<void> {
  const { output, signal } = context;
  const { file } = await openRowsFile(out, context);
  if (await isRestorable(file, digest, signal))
    output.note(`\`table restore\` can use ${out}, but \`verify --rows\` needs JSON Lines`);
  else
    output.warn(
      `${out} is not a backup: \`table restore\` cannot restore the table from it, because its columns do not keep every value; for an exact copy, export to .jsonl or .jsonl.gz`,
    );
}

/** Merges transitions and administrative changes by height, the latest first. */
function logLines(
  transitions: readonly TransitionView[],
  { changes }: AdminChanges,
  isVerbose: boolean,
  trust: Trust,
): readonly string[] {
  const lines = [
    ...changes.map((one) => ({ height: one.height, text: `-  ${adminChangeLine(one, trust)}` })),
    ...transitions.map((one) => ({
      height: one.endedHeight,
      text: transitionLine(one, isVerbose, trust),
    })),
  ].sort((a, b) => b.height - a.height);
  return [...(transitions.length === 0 ? ['no writes'] : []), ...lines.map(({ text }) => text)];
}

const log = defineCommand({
  name: 'table log',
  summary: 'List the writes and administrative changes of a table, or fetch a receipt.',
  examples: [
    ['anwansi table log shop', 'Includes failed writes, with the reason.'],
    ['anwansi table log shop --at 7', 'Its messages, and its rows before and after.'],
    ['anwansi table log shop --at 7 -v', 'Also its parts, and the validators that signed each.'],
    ['anwansi table log shop --number 1 --receipt day1.receipt', 'For `anwansi verify`.'],
    [
      'anwansi table log shop --order day1.receipt --position 2 --proof reply.proof',
      'One transaction.',
    ],
  ],
  arguments: { table },
  options: {
    ...tableOptions,
    at: countOption(
      'VERSION',
      'Show who sent which messages in this version, and the rows that changed. Verified.',
    ),
    limit: {
      ...countOption('N', 'Maximum number of transitions, and of changes.', 1, 8_192),
      default: 20,
    },
    number: countOption(
      'N',
      'Show only this transition, and verify its receipt. N is the first column, not the version.',
    ),
    receipt: fileOption('Output file for that receipt.'),
    ...outcomeOptions,
    maxAge,
  },
  run: (context, values) =>
    withTables(context, values, 'read', async ({ tables, table, session }) => {
      if (values.order !== undefined) {
        refuseOptions(values, ['at', 'number', 'receipt'], 'does not work with --order');
        return printOutcome(context, { tables, table }, values);
      }
      refuseOptions(values, ['position', 'proof'], 'needs --order');
      const splitOf = (number?: number) =>
        showSplit(context, session, tables.address(table), number);
      if (values.at !== undefined) {
        if ((values.number ?? values.receipt) !== undefined)
          throw usageError(
            '--at shows a version, and --number a transition',
            'Give only one of them.',
          );
        const { versionDetails } = await import('../../client/feed/one-version.ts');
        const details = await versionDetails(session, tables.address(table), values.at);
        const split = await splitOf(details.transition?.number);
        return printVersion(context, { ...details, ...split }, session.trust);
      }
      if (values.number !== undefined) {
        const { transition, receipt } = await tables.receipt(table, values.number);
        if (values.receipt !== undefined) await writeTarget(values.receipt, receipt);
        const data = { transitions: [transition], ...(await splitOf(values.number)) };
        return printResult(context, data, [
          transitionLine(transition, context.output.verbose, session.trust),
        ]);
      }
      if (values.receipt !== undefined)
        throw usageError('--receipt is for one transition', 'Add --number N.');
      const { data: transitions, ...freshness } = await currentRead(
        session.node,
        latestList((page) => tables.log(table, page), values.limit),
        session,
      );
      const admin = await readAdminChanges((page) => tables.changes(table, page), values.limit);
      context.output.note(adminLogNote(admin));
      if (transitions.length > 0)
        context.output.note('Columns: number, time, writer, kind of write, outcome');
      context.output.detail('To see who computed one of them, add --at VERSION or --number N.');
      const lines = logLines(transitions, admin, context.output.verbose, session.trust);
      printResult(context, { transitions, admin, ...freshness }, lines);
    }),
});

/** A list takes at most 100 requests. */
const listedCountMax = 10_000;

const list = defineCommand({
  name: 'table list',
  summary: 'List the tables that you have created or co-own.',
  examples: [['anwansi table list --all', 'List all tables on the network.']],
  options: {
    ...tableOptions,
    all: { kind: 'flag', describe: 'Include the tables of other accounts.' },
    maxAge,
  },
  run: (context, values) =>
    withTables(context, values, 'report', async ({ tables: account, genesis, session }) => {
      const listOf = (creator?: Uint8Array) =>
        latestList((page) => account.list(creator, { ...page, limit: 100 }), listedCountMax);
      const { data: all, ...freshness } = await currentRead(session.node, listOf(), session);
      const truncated = all.length === listedCountMax;
      if (truncated)
        context.output.warn(
          `other accounts' tables after the first ${listedCountMax} are not listed`,
        );
      const key = values.all ? null : (await keysOf(values, genesis, context)).publicKey;
      const user = key && hex(key);
      // A node indexes tables only by their creator.
      const shared = all.filter(
        (one) => one.owner !== user && one.control?.owners.includes(user ?? ''),
      );
      const tables = key === null ? all : [...(await listOf(key)).data, ...shared];
      const lines = tables.map(
        (one) =>
          `${one.address}  ${one.name}  ${versionText(one)}${one.owner === user ? '' : `  owner ${one.owner}`}`,
      );
      if (lines.length === 0 && !values.all)
        context.output.note(
          'Only tables that this account has created or co-owns are listed. Add --all for the others.',
        );
      const data = { tables, truncated, ...freshness };
      printResult(context, data, lines.length === 0 ? ['no tables'] : lines);
    }),
});

export const tableReadCommands = [get, exportRows, log, tableAudit, tableStatus, list];
