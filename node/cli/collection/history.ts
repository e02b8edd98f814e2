/** The commands `collection log`, `collection diff` and `collection patch`. */
import { readFile, stat } from 'node:fs/promises';
import {
  compareEntries,
  diffValues,
  keyLog,
  type LoggedEntry,
  patchValue,
} from '../../extras/collections/history.ts';
import { machineOrder } from '../../extras/collections/machine-order.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { readTrust } from '../verify/read-proof.ts';
import {
  asJson,
  key,
  local,
  name,
  openNamed,
  parseValue,
  printLines,
  shownValue,
  trustOption,
} from './collection.ts';

const options = { ...local, trust: trustOption } as const;
/**
 * A value is limited to 32 KiB, but a patch can be larger because it includes the path of each part.
 */
const patchBytesMax = 2 ** 24;

/** The short id of an entry: the first digits of its digest. */
const idOf = (entry: LoggedEntry): string => entry.name.slice(16, 24);

async function logOf(
  context: Context,
  values: { dataDir: string | undefined; name: string; key: string; trust: string | undefined },
): Promise<LoggedEntry[]> {
  const collection = await openNamed(context, values);
  const trust = await readTrust(values.trust ?? null, context);
  const log = await keyLog(
    collection,
    values.key,
    trust === null ? undefined : machineOrder(trust),
  );
  if (log.length === 0) throw catalogued('COLLECTION_NO_VALUE', `${values.key} has no entries`);
  return log;
}

const collectionLog = defineCommand({
  name: 'collection log',
  summary: 'List a key’s current entries and those kept in cuts, in causal order.',
  examples: [['anwansi collection log todos milk', 'Oldest first; * marks current entries.']],
  arguments: { name, key },
  options,
  run: async (context, values) => {
    const log = await logOf(context, values);
    const entries = log.map((entry) => {
      const all = (order: string): LoggedEntry[] =>
        log.filter((other) => compareEntries(entry, other) === order);
      // List only direct predecessors; earlier entries follow by transitivity.
      const nearest: LoggedEntry[] = [];
      for (const one of all('after').reverse())
        if (nearest.every((later) => compareEntries(one, later) !== 'before')) nearest.push(one);
      return {
        id: idOf(entry),
        writer: entry.author.slice(0, 64),
        time: new Date(entry.stamp / 1_024).toISOString(),
        cut: entry.cut,
        counts: entry.counts,
        after: nearest.map(idOf),
        concurrent: all('concurrent').map(idOf),
        ...(entry.written === undefined ? { removed: true } : { value: asJson(entry.written) }),
      };
    });
    const lines = entries.map((one, at) =>
      [
        `${one.counts ? '*' : ' '} ${one.id}`,
        one.time,
        `by ${one.writer.slice(0, 8)}`,
        'removed' in one ? 'removed' : shownValue(log[at]!.written),
        ...(one.cut === null ? [] : [`in cut ${one.cut}`]),
        ...(one.after.length > 0 ? [`after ${one.after.join(' ')}`] : []),
        ...(one.concurrent.length > 0 ? [`concurrent with ${one.concurrent.join(' ')}`] : []),
      ].join('  '),
    );
    return printLines(context, { key: values.key, entries }, lines);
  },
});

const collectionDiff = defineCommand({
  name: 'collection diff',
  summary: 'Print the difference of two entries of a key, as a JSON Patch.',
  examples: [
    ['anwansi collection diff todos milk', 'Compare the last two entries.'],
    ['anwansi collection diff todos milk 1a2b3c4d', 'From that entry to the last.'],
  ],
  arguments: {
    name,
    key,
    from: { kind: 'text', optional: true, describe: 'Id from `collection log`.' },
    to: { kind: 'text', optional: true, describe: 'Id of the second entry. Default: the latest.' },
  },
  options,
  run: async (context, values) => {
    const log = await logOf(context, values);
    const entryOf = (id: string | undefined, defaultIndex: number): LoggedEntry => {
      const entry = id === undefined ? log.at(defaultIndex) : log.find((one) => idOf(one) === id);
      if (entry !== undefined) return entry;
      throw catalogued(
        'COLLECTION_NO_VALUE',
        id === undefined ? `${values.key} has only one entry` : `${values.key} has no entry ${id}`,
        'See `collection log`. A replaced entry is kept only if a cut has it.',
      );
    };
    const from = entryOf(values.from, -2);
    const to = entryOf(values.to, -1);
    const order = compareEntries(from, to);
    const patch = diffValues(from.written ?? null, to.written ?? null);
    const word = { same: 'the same as', concurrent: 'concurrent with' }[order as string] ?? order;
    context.output.note(`${idOf(from)} is ${word} ${idOf(to)}`);
    return printLines(context, { from: idOf(from), to: idOf(to), order, patch }, [
      shownValue(patch),
    ]);
  },
});

const collectionPatch = defineCommand({
  name: 'collection patch',
  summary: 'Apply a JSON Patch to the value of a key, and put the result.',
  examples: [['anwansi collection patch todos milk change.json', 'From `collection diff`.']],
  arguments: { name, key, file: { kind: 'source', describe: 'The patch.' } },
  options: local,
  run: async (context, values) => {
    const file = await stat(values.file);
    if (!file.isFile() || file.size > patchBytesMax)
      throw catalogued('COLLECTION_PATCH', `a patch is a file of at most ${patchBytesMax} bytes`);
    const patch = parseValue(await readFile(values.file, 'utf8'));
    await patchValue(await openNamed(context, values), values.key, patch);
    return printLines(context, { key: values.key }, []);
  },
});

export const collectionHistoryCommands = [collectionLog, collectionDiff, collectionPatch];
