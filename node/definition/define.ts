/**
 * A *definition* describes a table's data and operations in one module, which a program, a client and a test
 * can all import. The functions here only check a definition and collect it as plain data.
 *
 * - `program.ts` turns a definition into `transact`, and `bulk.ts` into `step`.
 * - `rows.ts` is the `db` of an operation. `indexes.ts`, `counters.ts`, `events.ts` and `ids.ts` keep the other rows.
 * - `extension.ts` adds `each`, the schedule (`schedule.ts`) and scans (`scans.ts`) to a program that uses them.
 * - `stored.ts` takes rows through their schemas, and `inputs.ts` inputs and events. `patterns.ts` lets compiled
 *   code stand in for simple schemas. `bigints.ts` turns large whole numbers into JSON, and back.
 * - `migrations.ts` and `moves.ts` let reads show old rows in their new form. For a deployment, `inspect.ts` says
 *   what stored rows need, and `repair.ts` does it.
 * - `keys.ts` has all keys, `row-ids.ts` the ids with parts, and `list.ts` reads a page of an index. Clients use both on proved rows.
 *
 * The build bundles this folder into programs from its source, so it imports nothing else.
 * docs/reference/definition-format.md describes the keys and messages, which are a stored format.
 */
import { checkFields, checkSchema, checkSurplus, demand, isRecord, taking } from './checks.ts';
import { checkCounter } from './counters.ts';
import { idLifetimeMsMin } from './ids.ts';
import { checkMigrations } from './migrations.ts';
import { builtInRefusals } from './refusals.ts';
import { checkIdParts } from './row-ids.ts';
import type {
  BulkCaller,
  BulkContext,
  CollectionDeclaration,
  CollectionsOf,
  DataDeclaration,
  DefinitionOptions,
  FailedScan,
  FinishedScan,
  IdOf,
  IdPartType,
  IdWithParts,
  IndexFunctions,
  MapContext,
  OperationKind,
  OperationOptions,
  QueryContext,
  RowRemoval,
  ScanSelection,
  SchemaInput,
  SchemaOutput,
  SignedContext,
  StandardSchema,
  TableDefinition,
  TableOperation,
  TransactionContext,
  WithData,
} from './types.ts';

type OptionalSchema = StandardSchema | undefined;

type OptionsArgument<Kind, Input, Only> = Kind extends 'query'
  ? []
  : [
      options?: OperationOptions<Input> & {
        readonly scheduledOnly?: Kind extends 'signed' ? never : Only;
      },
    ];
type ClosedIf<Only> = { readonly scheduledOnly: NoInfer<Only> };

type CallBuilder<Kind, Context> = {
  <Reply, Only extends boolean = false>(
    run: (context: Context) => Reply,
    ...options: OptionsArgument<Kind, undefined, Only>
  ): TableOperation<Kind, undefined, NoInfer<Reply>> & ClosedIf<Only>;
  <S extends StandardSchema, Reply, Only extends boolean = false>(
    input: S,
    run: (context: Context, input: SchemaOutput<S>) => Reply,
    ...options: OptionsArgument<Kind, NoInfer<SchemaInput<S>>, Only>
  ): TableOperation<Kind, NoInfer<SchemaInput<S>>, NoInfer<Reply>> & ClosedIf<Only>;
};

type ScanBuilder<T extends WithData> = <
  Name extends keyof CollectionsOf<T>,
  Reply,
  S extends OptionalSchema = undefined,
  Handled = never,
  Allowed extends boolean = never,
>(
  input: S,
  declared: {
    readonly over: (input: SchemaOutput<S>) => { readonly rows: Name } & ScanSelection<T>;
    readonly map: (context: MapContext<T, CollectionsOf<T>[Name]>, input: SchemaOutput<S>) => void;
    readonly finish: (
      context: TransactionContext<T>,
      result: FinishedScan,
      input: SchemaOutput<S>,
    ) => Reply;
    readonly onFailure?: (
      context: TransactionContext<T>,
      failure: FailedScan,
      input: SchemaOutput<S>,
    ) => Handled;
    readonly allow?: (
      caller: QueryContext<T> & Pick<TransactionContext<T>, 'writer' | 'isOwner'>,
      input: SchemaOutput<S>,
    ) => Allowed;
  },
) => TableOperation<'scan', NoInfer<SchemaInput<S>>, NoInfer<Reply | Handled>> &
  ClosedIf<[Allowed] extends [never] ? true : false>;

/** What `defineData` returns: functions that declare operations on that data. */
export type OperationBuilders<T extends WithData> = {
  readonly data: T['data'];
  /** Reads and writes any rows atomically. */
  readonly transaction: CallBuilder<'transaction', TransactionContext<T>>;
  /** A transaction that an end user must sign. */
  readonly signed: CallBuilder<'signed', SignedContext<T>>;
  /** Runs on the caller's computer, on proved rows. */
  readonly query: CallBuilder<'query', QueryContext<T>>;
  /** Maps many rows of one version to totals, split among validators. Its input can be `undefined`. */
  readonly scan: ScanBuilder<T>;
  /** Changes every row of a collection, split among validators. */
  readonly bulk: <
    Name extends keyof CollectionsOf<T>,
    S extends OptionalSchema = undefined,
  >(declared: {
    readonly over: Name;
    readonly allow: (caller: BulkCaller<T>) => boolean;
    readonly input?: S;
    readonly run: (
      context: BulkContext<
        T,
        SchemaOutput<CollectionsOf<T>[Name]['schema']>,
        IdOf<CollectionsOf<T>[Name]>
      >,
      input: SchemaOutput<S>,
    ) => SchemaInput<CollectionsOf<T>[Name]['schema']> | RowRemoval;
  }) => TableOperation<'bulk', NoInfer<SchemaInput<S>>>;
  /** Adds many rows to a collection, split among validators. Without `into`, each call names the collection. */
  readonly import: <Name extends keyof CollectionsOf<T> = never>(declared: {
    readonly into?: Name;
    readonly allow: (caller: BulkCaller<T>) => boolean;
  }) => TableOperation<'import', SchemaInput<CollectionsOf<T>[Name]['schema']>> & {
    /** Exists only for the type checker. */
    readonly into?: NoInfer<Name>[];
  };
};

function checkNames(what: string, named: object, reserved: readonly string[] = []): void {
  for (const name of Object.keys(named)) {
    const isValid = /^[A-Za-z][A-Za-z\d]{0,31}$/.test(name);
    demand(isValid, `the ${what} "${name}" needs a name of up to 32 letters and digits`);
    const isReserved = reserved.includes(name) || name in Object.prototype;
    demand(!isReserved, `the ${what} "${name}" has a reserved name`);
  }
}

type IndexesOf<S, Id> = Record<string, IndexFunctions<SchemaOutput<S>, Id>>;

/** Declares rows of one type, and their indexes. With `idParts`, an id is a list of strings and whole numbers. */
export function collection<
  S extends StandardSchema,
  Indexes extends IndexesOf<S, string> = Record<never, never>,
>(schema: S, indexes?: Indexes & IndexesOf<S, string>): CollectionDeclaration<S, NoInfer<Indexes>>;
export function collection<
  S extends StandardSchema,
  Indexes extends IndexesOf<S, IdWithParts<Parts>>,
  const Parts extends readonly IdPartType[],
>(
  schema: S,
  indexes: Indexes & IndexesOf<S, IdWithParts<Parts>>,
  options: { readonly idParts: Parts },
): NoInfer<{ readonly schema: S; readonly indexes: Indexes; readonly idParts: Parts }>;
export function collection(...given: [StandardSchema, unknown?, object?]): CollectionDeclaration {
  const [schema, indexes, options] = given;
  checkSurplus(3, 'collection', given);
  checkFields('the third argument of collection', options ?? {}, ['idParts']);
  return { schema, indexes: indexes ?? {}, ...options } as CollectionDeclaration;
}

function checkIndex(name: string, declared: IndexFunctions<never, never>): void {
  checkFields(`the index ${name}`, declared, ['group', 'sort', 'unique']);
  const { unique = false, ...functions } = declared;
  for (const one of Object.values(functions))
    demand(typeof one === 'function', `the index ${name} takes functions of a row`);
  demand(
    unique === false || (unique === true && functions.group !== undefined),
    `the unique index ${name} needs { group, unique: true }, where group returns the unique value`,
  );
}

function checkData(data: DataDeclaration): void {
  checkFields('defineData', data, [
    'rows',
    'counters',
    'settings',
    'events',
    'refusals',
    'migrations',
  ]);
  const { rows, counters = {}, settings, events = {}, refusals = [] } = data;
  checkNames('collection', rows, ['settings']);
  for (const [name, { schema, indexes, idParts }] of Object.entries(rows)) {
    demand(indexes !== undefined, `declare ${name} as collection(schema, indexes)`);
    checkSchema(name, schema);
    checkNames('index', indexes);
    for (const [index, declared] of Object.entries(indexes)) checkIndex(index, declared);
    if (idParts !== undefined) checkIdParts(name, idParts);
  }
  checkNames('counter', counters, ['settings']);
  for (const [name, declared] of Object.entries(counters)) checkCounter(data, name, declared);
  if (settings !== undefined) checkSchema('settings', settings);
  checkNames('stream', events);
  for (const [name, stream] of Object.entries(events)) {
    checkFields(`the stream ${name}`, stream, ['schema', 'lifetimeMs']);
    checkSchema(name, stream.schema);
    demand(stream.lifetimeMs > 0, `the stream ${name} needs a positive lifetimeMs`);
  }
  for (const code of refusals) {
    demand(/^[\w-]{1,64}$/.test(code), `the refusal "${code}" must be letters, digits, - or _`);
    demand(!builtInRefusals.some((one) => one === code), `the refusal "${code}" is built in`);
  }
  checkMigrations(data);
}

function callOf(kind: OperationKind, ...given: unknown[]): TableOperation {
  const hasOptions =
    kind !== 'query' && typeof given.at(-2) === 'function' && isRecord(given.at(-1));
  const options = (hasOptions ? given.pop() : {}) as OperationOptions<unknown>;
  const run = given.pop();
  demand(
    typeof run === 'function' && given.length <= 1,
    `data.${kind} takes an optional schema, and then a function`,
  );
  for (const input of given) checkSchema('an input', input);
  checkFields(`data.${kind}`, options, kind === 'signed' ? ['hint'] : ['hint', 'scheduledOnly']);
  const { hint } = options;
  demand(hint === undefined || typeof hint === 'function', 'a hint is a function of the input');
  return { kind, input: given[0], run, ...options } as TableOperation;
}

function scanOf(input: unknown, declared: Record<string, unknown>): TableOperation {
  if (input !== undefined) checkSchema('the first argument of data.scan', input);
  checkFields('data.scan', declared, ['over', 'map', 'finish', 'onFailure', 'allow']);
  for (const name of ['over', 'map', 'finish', ...Object.keys(declared)])
    demand(typeof declared[name] === 'function', `data.scan needs the function ${name}`);
  return { kind: 'scan', input, ...declared, scheduledOnly: !declared.allow } as TableOperation;
}

function splitOperationOf(
  data: DataDeclaration,
  kind: 'bulk' | 'import',
  declared: object,
): TableOperation {
  const isBulk = kind === 'bulk';
  checkFields(
    `data.${kind}`,
    declared,
    isBulk ? ['over', 'allow', 'input', 'run'] : ['into', 'allow'],
  );
  const { over, into, ...rest } = declared as Record<string, unknown>;
  for (const name of isBulk ? ['allow', 'run'] : ['allow'])
    demand(typeof rest[name] === 'function', `data.${kind} needs the function ${name}`);
  if ('input' in rest) checkSchema('an input', rest.input);
  if (!isBulk && !('into' in declared)) return { kind, ...rest };
  const collection = `${over ?? into}`;
  demand(Object.hasOwn(data.rows, collection), `there is no collection "${collection}"`);
  return { kind, collection, ...rest };
}

/**
 * Declares what a table stores. The result declares the operations on it.
 * @example
 * ```ts
 * import { collection, defineData } from 'anwansi/table';
 * import * as v from 'valibot';
 *
 * const Account = v.object({ branch: v.string(), cents: v.number() });
 * const Payment = v.object({ from: v.string(), to: v.string(), cents: v.number() });
 *
 * const data = defineData({
 *   rows: { accounts: collection(Account, { byBranch: { group: (account) => account.branch } }) },
 *   events: { paid: { schema: Payment, lifetimeMs: 7 * 86_400_000 } },
 *   refusals: ['forbidden', 'not-enough-money'],
 * });
 * ```
 */
export function defineData<const Data extends DataDeclaration>(
  data: Data,
  ...surplus: never[]
): OperationBuilders<WithData<Data>> {
  checkSurplus(1, 'defineData', [data, ...surplus]);
  checkData(data);
  return {
    data,
    transaction: callOf.bind(null, 'transaction'),
    signed: callOf.bind(null, 'signed'),
    query: callOf.bind(null, 'query'),
    scan: taking(2, 'data.scan', scanOf),
    bulk: taking(1, 'data.bulk', splitOperationOf.bind(null, data, 'bulk')),
    import: taking(1, 'data.import', splitOperationOf.bind(null, data, 'import')),
  } as OperationBuilders<WithData<Data>>;
}

/**
 * Names the operations of a table. Make the result the default export of `source/program.ts`.
 * @example
 * ```ts
 * import { collection, defineData, defineTable } from 'anwansi/table';
 * import * as v from 'valibot';
 *
 * const Account = v.object({ branch: v.string(), cents: v.number() });
 * const NewAccount = v.object({ name: v.string(), ...Account.entries });
 * const data = defineData({ rows: { accounts: collection(Account) }, refusals: ['forbidden'] });
 *
 * export default defineTable(data, {
 *   open: data.transaction(NewAccount, ({ db, isOwner, refuse }, { name, ...account }) => {
 *     if (!isOwner) return refuse('forbidden');
 *     db.accounts.insert(name, account);
 *   }),
 *   balance: data.query(v.string(), ({ db }, name) => db.accounts.get(name)?.cents ?? 0),
 * });
 * ```
 */
export function defineTable<
  Data extends DataDeclaration,
  Operations extends Record<string, TableOperation>,
>(
  { data }: WithData<Data>,
  operations: Operations,
  options: DefinitionOptions<WithData<NoInfer<Data>>> = {},
  ...surplus: never[]
): TableDefinition<Data, Operations> {
  checkSurplus(3, 'defineTable', [data, operations, options, ...surplus]);
  demand(data !== undefined, 'defineTable takes the result of defineData, and then the operations');
  // A client with `then` could not be awaited, and the command line has its own `reindex`.
  checkNames('operation', operations, ['then', 'reindex']);
  for (const [name, operation] of Object.entries(operations))
    demand(operation?.kind !== undefined, `declare ${name} with a call like data.transaction()`);
  checkFields('defineTable', options, ['ids', 'passkeys']);
  checkFields('ids', options.ids ?? {}, ['lifetimeMs', 'caller']);
  checkFields('passkeys', options.passkeys ?? {}, ['relyingParty', 'origins']);
  const lifetimeMs = options.ids?.lifetimeMs ?? idLifetimeMsMin;
  demand(lifetimeMs >= idLifetimeMsMin, 'the lifetimeMs of ids must be at least an hour');
  return { data, operations, options: options as object };
}
