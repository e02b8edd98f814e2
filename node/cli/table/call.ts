/** The command `table call`: its options, and which kind of operation takes each of them. */

import { nearestWord, plainText } from '../../base/text.ts';
import { type BigintPlaces, fromDigits } from '../../definition/bigints.ts';
import { DefinitionMistake } from '../../definition/checks.ts';
import { priceLimit } from '../account/keys.ts';
import { maxAge } from '../connection/connect.ts';
import { defineCommand, flagOf, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseVersionOrTime, versionOptions } from './archive.ts';
import { inputFileOptions } from './input-file.ts';
import {
  countOption,
  fileOption,
  fuelOption,
  parseJsonArgument,
  tableArgument,
  tableOptions,
  textOption,
  withSession,
} from './open.ts';
import { ticketsOf } from './supervise-ticket.ts';

const options = {
  maxAge,
  at: versionOptions.at,
  id: textOption('ID', 'Idempotency key of a transaction or a scan. It needs --created-ms.'),
  createdMs: countOption(
    'MS',
    'Unix time in milliseconds before the first attempt with this --id. Repeat it in every retry.',
  ),
  fuel: fuelOption,
  receipt: fileOption(
    'Output file for the proof of a transaction or a scan, or the receipt of a bulk operation.',
  ),
  from: { kind: 'source', placeholder: 'FILE', describe: 'File with the rows of an import.' },
  into: textOption('COLLECTION', 'Collection for an import that does not name one.'),
  acceptLossOf: {
    kind: 'repeated',
    placeholder: 'FIELD',
    describe: 'Import the rows although the schema drops or changes values of this field.',
  },
  ...inputFileOptions,
} as const;

const kinds = {
  query: { title: 'a query', takes: ['input', 'maxAge', 'at'] },
  transaction: { title: 'a transaction', takes: ['input', 'fuel', 'id', 'createdMs', 'receipt'] },
  scan: { title: 'a scan', takes: ['input', 'fuel', 'id', 'createdMs', 'receipt'] },
  bulk: { title: 'a bulk operation', takes: ['input', 'fuel', 'receipt'] },
  import: {
    title: 'an import',
    takes: ['fuel', 'from', 'into', 'acceptLossOf', ...Object.keys(inputFileOptions)],
  },
  reindex: { title: 'a built-in operation', takes: ['input', 'fuel'] },
};
type CallKind = keyof typeof kinds;

/** @throws CliError USAGE unless the command can call the operation with these options */
function checkedKind(
  operations: Readonly<Record<string, string>>,
  values: OptionValues<typeof options> & { readonly operation: string },
): CallKind {
  const known = new Map(Object.entries({ reindex: 'reindex', ...operations }));
  const name = plainText(values.operation, 80);
  const kind = known.get(values.operation);
  if (kind === undefined) {
    const names = [...known.keys()].map((one) => plainText(one, 80)).sort();
    const meant = nearestWord(name, names);
    throw usageError(
      `the table has no operation ${name}${meant === null ? '' : `; did you mean ${meant}?`}`,
      `Its operations are: ${names.join(', ')}.`,
    );
  }
  if (!Object.hasOwn(kinds, kind))
    throw usageError(
      `${name} needs the signature of an end user`,
      'Call it with the library. See docs/guides/signed-requests.md.',
    );
  const { title, takes } = kinds[kind as CallKind];
  for (const option of ['input', ...Object.keys(options)]) {
    const isGiven = [Reflect.get(values, option) ?? []].flat().some((value) => value !== false);
    if (isGiven && !takes.includes(option))
      throw usageError(
        `${name} is ${title}, which takes no ${option === 'input' ? 'JSON input' : flagOf(option)}`,
        'Leave it out.',
      );
  }
  return kind as CallKind;
}

/** Parses an input again, because the first time has rounded its large numbers. */
function exactInput(text: string, places: BigintPlaces): unknown {
  const exact = (_: string, value: unknown, { source = '' }: { source?: string } = {}): unknown =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value;
  return fromDigits(JSON.parse(text, exact), places);
}

export const tableCall = defineCommand({
  name: 'table call',
  summary:
    'Run a query, a transaction, a scan, a bulk operation or an import of a table’s definition.',
  examples: [
    [`anwansi table call shop deposits '{"branch":"north"}'`, 'A query, which is free.'],
    [`anwansi table call shop pay '{"from":"ama","to":"jonas","cents":30}'`, 'A transaction.'],
    [`anwansi table call shop addInterest '{"year":2027}' -v`, 'A bulk operation, with its lanes.'],
    ['anwansi table call shop importAccounts --from accounts.csv --key name', 'An import.'],
    [`anwansi table call shop reindex '{"collection":"accounts"}'`, 'Build new indexes.'],
  ],
  arguments: {
    table: tableArgument,
    operation: { kind: 'text', describe: 'Name of an operation of the definition, or reindex.' },
    input: { kind: 'text', optional: true, describe: 'The operation’s input, as JSON.' },
  },
  options: { ...tableOptions, priceLimit, ...options },
  // Until the node has answered, any ticket may be that of this call.
  writes: async (context, { id, dataDir }) =>
    id !== undefined || !(await (await ticketsOf(context, dataDir)).isEmpty()),
  run: async (context, values) => {
    let input = parseJsonArgument('the input', values.input);
    if ((values.id === undefined) !== (values.createdMs === undefined))
      throw usageError(
        '--id and --created-ms must be given together',
        `Repeat both in every retry. For a first attempt, use --created-ms ${Date.now()}.`,
      );
    const wanted = parseVersionOrTime(values.at);
    const fuel = values.fuel === undefined ? undefined : BigInt(values.fuel);
    await withSession(
      context,
      values,
      'read',
      async ({ table, session: reading, writingSession }) => {
        // Loaded on demand, so that help is fast, and a transaction loads no code of the other kinds.
        const { openDefinition } = await import('../../client/typed/open-version.ts');
        const { namedTable } = await import('../../client/tables/read/read.ts');
        const address = namedTable(reading, table);
        // An old version could be of an earlier table at this address, whose tickets have other names.
        const opened = await openDefinition(reading, address, {});
        const { operations, shapes } =
          (await opened.carriedOutline()) ??
          (await (await import('../../client/typed/outline.ts')).outlineIn(opened));
        const kind = checkedKind(operations, values);
        const { placesIn } = await import('../../definition/shapes.ts');
        const places = placesIn([shapes?.inputs[values.operation]]);
        if (places !== null && values.input !== undefined) input = exactInput(values.input, places);
        // Only the table knows whether the operation writes, and so whether it needs the user's key.
        const session = kind === 'query' ? reading : await writingSession();
        const hasTicket = kind === 'bulk' || kind === 'transaction' || kind === 'scan';
        if (!hasTicket) context.output.writing(kind === 'query' ? null : false);
        const at = wanted === 'before' ? opened.version - 1 : wanted;
        const call = { ...values, context, session, address, opened, input, fuel, at };
        try {
          if (kind === 'transaction' || kind === 'scan')
            await (await import('./call-transaction.ts')).callTransaction({ ...call, kind });
          else await (await import('./call-operations.ts')).callOperation(kind, call);
        } catch (error) {
          if (!(error instanceof DefinitionMistake)) throw error;
          throw usageError(error.message, 'See: anwansi table call --help');
        }
      },
    );
  },
});
