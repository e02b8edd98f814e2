/** The commands `table prove` and `table history`, which read past calls from a mirror or a node. */
import { parseJson } from '../../../protocol/json.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { counted, cutText, withoutControls } from '../../base/text.ts';
import { type CallProof, idOfCall, type WantedCall } from '../../client/tables/read/prove-call.ts';
import type {
  RowHistory,
  RowHistoryChange,
  RowHistoryEntry,
} from '../../client/tables/read/row-history.ts';
import { outcomeOfMessage } from '../../client/tables/text.ts';
import { accountText } from '../../verifier/submitters.ts';
import { checkedKey } from '../../verifier/tables/batch.ts';
import { callWords } from '../../verifier/tables/call-words.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { originText, scheduleOrigin } from '../../verifier/tables/schedule-origin.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { proofOption, saveProof } from '../frame/proof-file.ts';
import { checkTarget } from '../frame/write-files.ts';
import { readTrust } from '../verify/read-proof.ts';
import { inMirror, mirrorTrust } from './archive.ts';
import {
  countOption,
  printResult,
  tableArgument as table,
  tableOptions,
  textOption,
  withTables,
} from './open.ts';
import { refuseOptions } from './part-proofs.ts';

/** `--json` has the whole input. */
const shownLengthMax = 400;

const callOptions = {
  id: textOption('ID', 'Id of the call. Needs a mirror or an archive.'),
  at: countOption('VERSION', 'Version that has the call.', 1),
  position: textOption(
    'ORDER.LINE',
    'Position in that version, such as 2.17, if it has several calls.',
  ),
} as const;

function wantedCall(values: OptionValues<typeof callOptions>): WantedCall {
  const { id, at: version, position } = values;
  if (id !== undefined) {
    refuseOptions(values, ['at', 'position'], 'does not work with --id');
    return { id };
  }
  if (version === undefined) throw usageError('no call is given', 'Add --id ID, or --at VERSION.');
  if (position === undefined) return { version };
  const [, order, line] = /^(?:([1-9]\d{0,8})\.)?([1-9]\d{0,8})$/.exec(position) ?? [];
  if (line !== undefined)
    return { version, order: order ? Number(order) : undefined, line: Number(line) };
  throw usageError('--position is not of the form ORDER.LINE', 'Count both from 1, as in 2.17.');
}

/** The start of the line of a call, or of a write that is not one call. */
function placeText(one: Pick<RowHistoryChange, 'version' | 'order' | 'line' | 'timeMs'>): string {
  const { version, order, line, timeMs } = one;
  const position = line !== null ? `, position ${order}.${line}` : order ? `, order ${order}` : '';
  return `version ${version}${position}${timeMs === null ? '' : `  ${new Date(timeMs).toISOString()}`}`;
}

/** In a definition's words, if the message has one of its forms. A bulk operation has no key. */
function callText(writer: string, key: string | null, message: string): string {
  const brief = (json: string): string => cutText(json, shownLengthMax);
  if (key === null) return `bulk operation ${brief(message)}`;
  const operation = /^[\w$]+$/.test(key) ? key : JSON.stringify(key);
  const due = scheduleOrigin(writer, message);
  const why = due === null ? '' : `, ${originText(due)}`;
  const words = callWords({ key, message, reply: null }, due);
  if (words === null) return `${operation} ${brief(message)}${why}`;
  const { input, id, signed } = words;
  const origin =
    signed !== null ? ', a signed request' : id === null ? '' : `, id ${JSON.stringify(id)}`;
  return `${operation}${input === null ? '' : ` ${brief(input)}`}${origin}${why}`;
}

function provedLines(proved: CallProof, trust: Trust): readonly string[] {
  const { outcome, failure, refused, writer } = proved;
  const start = `${placeText({ ...proved, line: outcome?.position ?? null })}  ${accountText(writer, trust)}`;
  if (outcome === null) {
    const end = failure === null ? `applied, ${refused} refused` : `failed with ${failure}`;
    return [
      start,
      `${end}; the proof is the receipt of the whole write, and has only a hash of its lines`,
    ];
  }
  const { key, cause } = outcome;
  const message = JSON.stringify(outcome.message);
  const reply = JSON.stringify(outcome.reply);
  const words =
    cause === null ? callWords({ key, message, reply }, scheduleOrigin(writer, message)) : null;
  const end =
    words?.repeated && !outcome.request
      ? 'a repeat, not applied again'
      : outcomeOfMessage({ ...outcome, failure });
  const result = refused > 0 ? '' : `, with the result ${words?.result ?? reply}`;
  return [`${start}  ${callText(writer, key, message)}`, `${end}${result}`];
}

export const tableProve = defineCommand({
  name: 'table prove',
  summary: 'Prove a past call and its outcome, with a file that shows no other call.',
  examples: [
    ['anwansi table prove shop --id inv-4711 --mirror shop.db --proof call.proof', 'Offline.'],
    ['anwansi table prove shop --at 812 --position 2.17', 'Call 17 of order 2, from a node.'],
  ],
  arguments: { table },
  options: {
    ...tableOptions,
    ...callOptions,
    mirror: textOption('DATABASE', 'Use this mirror instead of a node. Needs a trust file.'),
    proof: proofOption,
  },
  run: async (context, values) => {
    const { mirror, proof: file } = values;
    const wanted = wantedCall(values);
    if (file !== undefined) await checkTarget(file);
    const report = async (proved: CallProof, trust: Trust): Promise<number> => {
      const { proof, ...shown } = proved;
      if (file !== undefined) await saveProof(file, proof, context.output);
      printResult(context, shown, provedLines(proved, trust));
      if (proved.failure === null && proved.refused === 0) return exitCodes.done;
      if ('id' in wanted)
        context.output.note('this does not prove that no other call with this id has succeeded');
      return exitCodes.jobFailed;
    };
    if (mirror === undefined)
      return withTables(context, values, 'read', async ({ tables, table, session }) =>
        report(await tables.proveCall(table, wanted), session.trust),
      );
    const auditor = await mirrorTrust(context, values.trust);
    const { proveMirroredCall } = await import('../../mirror/calls.ts');
    return inMirror(context, mirror, values.table, async (database, entry) =>
      report(await proveMirroredCall(database, entry, auditor, wanted), auditor.trust),
    );
  },
});

const gapTexts = {
  snapshot: 'a snapshot replaces them, so their calls are missing',
  'earlier-release': 'an earlier release stored them, with at most one net change for each order',
} as const;
const writeTexts: Readonly<Record<string, string>> = {
  orders: 'net change of an order',
  batch: 'bulk batch',
  edit: 'edit',
  delete: 'the table was deleted',
  snapshot: 'snapshot',
};

function printEntry({ output }: Context, entry: RowHistoryEntry, trust: Trust | null): void {
  if (entry.type === 'gap') {
    output.event(entry, `versions ${entry.first} to ${entry.last}: ${gapTexts[entry.reason]}`);
    return;
  }
  const { kind, writer, operation, message, before, after } = entry;
  const what =
    message === null ? (writeTexts[kind] ?? kind) : callText(writer!, operation, message);
  const who = writer === null ? '' : `  ${accountText(writer, trust)}`;
  const lines = [
    `${placeText(entry)}${who}  ${what}`,
    `  ${before ?? 'none'} -> ${after ?? 'none'}`,
  ];
  const data = {
    ...entry,
    id: operation && idOfCall(message!),
    message: parseJson(message ?? 'null'),
    before: parseJson(before ?? 'null'),
    after: parseJson(after ?? 'null'),
  };
  output.event(data, lines.map(withoutControls).join('\n'));
}

export const tableHistory = defineCommand({
  name: 'table history',
  summary: 'List every call that changed a row, oldest first, with the values before and after.',
  examples: [
    ['anwansi table history shop accounts:ama --mirror shop.db', 'Offline.'],
    ['anwansi table history shop accounts:ama --since 812', 'Runs all later versions again.'],
  ],
  arguments: {
    table,
    key: { kind: 'text', describe: 'Key of the row. For a definition, COLLECTION:ID.' },
  },
  options: {
    ...tableOptions,
    mirror: textOption('DATABASE', 'Read this mirror instead of a node.'),
    since: { ...countOption('VERSION', 'List only the changes after this version.'), default: 0 },
  },
  run: async (context, values) => {
    const { output } = context;
    const { mirror, since } = values;
    checkedKey(values.key, null);
    const print = async (history: RowHistory, trust: Trust | null): Promise<void> => {
      const { key, entries, version } = history;
      let changes = 0;
      for await (const entry of entries) {
        printEntry(context, entry, trust);
        changes += Number(entry.type === 'change');
        context.signal.throwIfAborted();
      }
      const basis =
        mirror === undefined
          ? 'your own rerun'
          : "the mirror's rerun, and on its database since then";
      output.note(
        `${counted(changes, 'change')} of ${JSON.stringify(key)} up to version ${version()}`,
      );
      output.note(
        `\`table prove\` proves a call and its outcome. The values, and that the list is complete, rest on ${basis}.`,
      );
      if (output.json) output.result({ key, version: version(), changes }, '');
    };
    if (mirror !== undefined) {
      const trust = await readTrust(values.trust ?? null, context);
      const { mirroredHistory } = await import('../../mirror/calls.ts');
      return inMirror(context, mirror, values.table, async (database, entry) =>
        print(await mirroredHistory(database, entry, values.key, since), trust),
      );
    }
    const { rowHistory } = await import('../../client/tables/read/row-history.ts');
    return withTables(context, values, 'replay', async ({ tables, table, session }) =>
      print(await rowHistory(session, tables.address(table), values.key, since), session.trust),
    ).catch((error: unknown) => {
      if (!(error instanceof TableError) || error.code !== 'TABLE_FEED_GAP') throw error;
      const hint =
        'Add --mirror DATABASE, ask an archive with --api, or start later with --since VERSION.';
      throw catalogued(error.code, error.message, hint);
    });
  },
});
