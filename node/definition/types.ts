/** The types that an author of a definition sees. */

export type SchemaIssue = {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
};
export type SchemaResult =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** A schema of any library that implements version 1 of Standard Schema. */
export type StandardSchema<Input = unknown, Output = Input> = {
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => SchemaResult | Promise<SchemaResult>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
};
export type SchemaInput<S> = S extends StandardSchema<infer Input, unknown> ? Input : undefined;
export type SchemaOutput<S> = S extends StandardSchema<unknown, infer Output> ? Output : undefined;

export type IndexGroup = string | number | bigint | boolean;
export type IndexSortValue = string | number | bigint;
type RowFunction<Row, Id, Result> = (row: Row, id: Id) => Result | null | undefined;

export type IndexFunctions<Row, Id = string> = {
  readonly group?: RowFunction<Row, Id, IndexGroup>;
  readonly sort?: RowFunction<Row, Id, string> | RowFunction<Row, Id, number | bigint>;
  /** No two rows can have the same group, or with `sort` the same group and sort value. */
  readonly unique?: boolean;
};

export type IdPartType = 'string' | 'number';
export type RowId = string | readonly (string | number)[];

/** The id for a collection's `idParts`, which can be undefined. */
export type IdWithParts<Parts> = Parts extends readonly IdPartType[]
  ? { readonly [At in keyof Parts]: Parts[At] extends 'number' ? number : string }
  : string;
export type IdOf<C> = C extends { readonly idParts: infer Parts } ? IdWithParts<Parts> : string;
type PrefixOf<Id> = Id extends readonly [...infer Start, unknown]
  ? Start extends []
    ? never
    : Readonly<Start> | PrefixOf<Start>
  : never;

export type CollectionDeclaration<
  S = StandardSchema,
  Indexes = Readonly<Record<string, IndexFunctions<never, never>>>,
> = { readonly schema: S; readonly indexes: Indexes; readonly idParts?: readonly IdPartType[] };

/** A row of an earlier definition, whose type the present one no longer has. */
// biome-ignore lint/suspicious/noExplicitAny: a migration's result is checked against the schema instead
export type OldRow = any;

/** Changes the old rows of a collection, or the settings. */
export type RowMigration = { readonly over: string; readonly from?: undefined } & (
  | { readonly rename: Readonly<Record<string, string>> }
  | { readonly remove: readonly string[] }
  | { readonly fill: Readonly<Record<string, (row: OldRow, id: OldRow) => unknown>> }
  | {
      /** True for an old row, and false for whatever `run` returns or an operation writes. */
      readonly when: (row: OldRow, id: OldRow) => boolean;
      readonly run: (row: OldRow, id: OldRow) => unknown;
    }
);

/** Moves the rows of a former collection, with their ids. `into: null` deletes them. */
export type CollectionMove = {
  readonly from: string;
  readonly into: string | null;
  /** Tells the type checker which `when` is meant. */
  readonly over?: undefined;
  readonly when?: (row: OldRow) => boolean;
};

export type Migration = RowMigration | CollectionMove;

export type StreamDeclaration = { readonly schema: StandardSchema; readonly lifetimeMs: number };

/** Counters of one kind, each with an id and a whole number that starts at 0. */
export type CounterDeclaration = {
  readonly min?: number;
  readonly max?: number;
  /** The declared code that refuses a call if it would take a counter out of bounds. Default: `invalid-row`. */
  readonly refusal?: string;
};

/** What a table stores, and how it can refuse a call. */
export type DataDeclaration = {
  readonly rows: Readonly<Record<string, CollectionDeclaration>>;
  readonly counters?: Readonly<Record<string, CounterDeclaration>>;
  readonly settings?: StandardSchema;
  readonly events?: Readonly<Record<string, StreamDeclaration>>;
  readonly refusals?: readonly string[];
  readonly migrations?: readonly Migration[];
};

/** The result of `defineData` or of `defineTable`. */
export type WithData<Data = DataDeclaration> = { readonly data: Data };

export type CollectionsOf<T extends WithData> = T['data']['rows'];
export type StreamsOf<T extends WithData> = T['data'] extends { readonly events: infer Streams }
  ? { [Name in keyof Streams]: Streams[Name] extends { readonly schema: infer S } ? S : never }
  : Record<never, never>;
export type CounterNames<T extends WithData> = T['data'] extends {
  readonly counters: infer Counters;
}
  ? keyof Counters
  : never;
export type OwnRefusal<T extends WithData> = T['data'] extends {
  readonly refusals: readonly (infer Code extends string)[];
}
  ? Code
  : never;
type SettingsSchema<T extends WithData> = T['data'] extends { readonly settings: infer S }
  ? S
  : undefined;

type ResultOfIndex<F> = F extends (...given: never[]) => infer Result ? NonNullable<Result> : never;
type PageBounds = {
  /** The `next` of the previous page. */
  readonly after?: string | null | undefined;
  /** At most 500. Without a limit, the list is complete, or throws if it has more than 500 rows. */
  readonly limit?: number | undefined;
};
type SortBounds<Value> = { readonly min?: Value | undefined; readonly max?: Value | undefined };
type BoundsOfIndex<Index> = PageBounds &
  (Index extends { readonly sort: infer F } ? SortBounds<ResultOfIndex<F>> : unknown);

/** The options of a list, which are required only if its index has groups. */
export type ListArguments<Index, More = unknown> = Index extends { readonly group: infer F }
  ? [options: BoundsOfIndex<Index> & More & { readonly group: ResultOfIndex<F> }]
  : [options?: BoundsOfIndex<Index> & More];
/** The options of a list of the rows whose ids begin with the same parts. */
export type PrefixOptions<C> = PageBounds & { readonly prefix: PrefixOf<IdOf<C>> };
export type AnyPrefixOptions = PageBounds & { readonly prefix?: unknown };
export type AnyListOptions = PageBounds &
  SortBounds<IndexSortValue> & { readonly group?: IndexGroup | undefined };

/** `next` is null on the last page. */
export type IndexPage<Row, Id = string> = {
  readonly rows: { readonly id: Id; readonly value: Row }[];
  readonly next: string | null;
};

/**
 * A union instead of overloads or a type parameter. With those, the type of a page would depend on the arguments,
 * so a loop could not pass `next` as `after`, and `useLive` would see only the last overload.
 */
export type AnyListArguments<C extends CollectionDeclaration, More = unknown> =
  | {
      [Name in keyof C['indexes']]: [
        index: Name,
        ...options: ListArguments<C['indexes'][Name], More>,
      ];
    }[keyof C['indexes']]
  | (IdOf<C> extends string ? never : [options: PrefixOptions<C> & More]);

export type CollectionReader<C extends CollectionDeclaration> = {
  readonly get: (id: IdOf<C>) => SchemaOutput<C['schema']> | null;
  /** The row of each id, in the same order. */
  readonly getMany: (ids: readonly IdOf<C>[]) => (SchemaOutput<C['schema']> | null)[];
  readonly list: (...given: AnyListArguments<C>) => IndexPage<SchemaOutput<C['schema']>, IdOf<C>>;
  /** Yields the rows of a list, of which `limit` can be any number. Pass a `cursor` as `after` to continue. */
  readonly each: (...given: AnyListArguments<C>) => Iterable<{
    readonly id: IdOf<C>;
    readonly value: SchemaOutput<C['schema']>;
    readonly cursor: string;
  }>;
  /** The row's key in the table. */
  readonly key: (id: IdOf<C>) => string;
};

export type CollectionWriter<S, Id = string> = {
  /** Creates or replaces a row. */
  readonly set: (id: Id, row: SchemaInput<S>) => void;
  /** Refuses the call with `row-exists` if the id is taken. */
  readonly insert: (id: Id, row: SchemaInput<S>) => void;
  /** Returns the new row. Refuses the call with `no-row` if there is none. */
  readonly update: (id: Id, change: (row: SchemaOutput<S>) => SchemaInput<S>) => SchemaOutput<S>;
  readonly delete: (id: Id) => void;
};

export type CounterReader = {
  /** The value with this call's own additions. A call that reads a counter depends on all others that add to it. */
  readonly get: (id: string) => number;
  /** The counter's key in the table. */
  readonly key: (id: string) => string;
};

export type CounterWriter = {
  /** Adds a whole number without reading the counter. Its bounds are checked after the operation has returned. */
  readonly add: (id: string, amount: number) => void;
};

type ReadableRows<T extends WithData> = {
  readonly [Name in keyof CollectionsOf<T>]: CollectionReader<CollectionsOf<T>[Name]>;
} & { readonly [Name in CounterNames<T>]: CounterReader } & {
  readonly settings: { readonly get: () => SchemaOutput<SettingsSchema<T>> };
};

type WritableRows<T extends WithData> = {
  readonly [Name in keyof CollectionsOf<T>]: CollectionWriter<
    CollectionsOf<T>[Name]['schema'],
    IdOf<CollectionsOf<T>[Name]>
  >;
} & { readonly [Name in CounterNames<T>]: CounterWriter } & {
  readonly settings: { readonly set: (value: SchemaInput<SettingsSchema<T>>) => void };
};

/** What a query can use. Write it as `QueryContext<typeof data>`. */
export type QueryContext<T extends WithData> = {
  readonly db: ReadableRows<T>;
  /** The chain's time, in milliseconds since 1970. */
  readonly timeMs: number;
  /** The table's address, in hexadecimal. */
  readonly table: string;
  /** Ends the call without effect, even if the exception is caught. */
  readonly refuse: (code: OwnRefusal<T>, text?: string) => never;
};

/** What both a transaction and a signed call can use. */
export type WriteContext<T extends WithData> = QueryContext<T> & {
  readonly db: WritableRows<T>;
  readonly emit: <Name extends keyof StreamsOf<T>>(
    stream: Name,
    value: SchemaInput<StreamsOf<T>[Name]>,
  ) => void;
  /** Another unique id for a row each time. It needs a signed call, a scheduled one, or one with an id. */
  readonly newId: () => string;
  /** Lets the network call a transaction or a scan, by default as soon as possible. Returns an id for `cancel`. */
  readonly schedule: (
    name: string,
    input?: unknown,
    options?: { readonly atMs?: number },
  ) => string;
  /** Returns false if the call has already run, or has been canceled. */
  readonly cancel: (id: string) => boolean;
};

/** What a transaction can use. */
export type TransactionContext<T extends WithData> = WriteContext<T> & {
  /** The caller's public key, in hexadecimal. */
  readonly writer: string;
  /** True for each owner alone, whatever the table's threshold. */
  readonly isOwner: boolean;
  /** Whether the schedule has made this call, and not a writer. */
  readonly isScheduled: boolean;
};

/** What a signed call can use. It has no writer, because any writer can relay it. */
export type SignedContext<T extends WithData> = WriteContext<T> & { readonly signer: string };

/** What `allow` can use. */
export type BulkCaller<T extends WithData> = {
  readonly writer: string;
  readonly settings: SchemaOutput<SettingsSchema<T>>;
};

declare const removalBrand: unique symbol;
export type RowRemoval = { readonly [removalBrand]: true };

export type BulkContext<T extends WithData, Row, Id = string> = BulkCaller<T> &
  Pick<QueryContext<T>, 'timeMs' | 'refuse'> & {
    readonly id: Id;
    readonly row: Row;
    /** Return its result to delete the row. */
    readonly remove: () => RowRemoval;
  };

/** What `over` returns: a collection, and the options of a list without its page. */
export type ScanSelection<T extends WithData, Rows = CollectionsOf<T>> = {
  [Name in keyof Rows]: { readonly rows: Name } & SelectionOf<Rows[Name]>;
}[keyof Rows];
type SelectionOf<C> = C extends { readonly indexes: infer Indexes }
  ?
      | Omit<PrefixOptions<C>, keyof PageBounds>
      | {
          [Name in keyof Indexes]: { readonly index: Name } & Omit<
            NonNullable<ListArguments<Indexes[Name]>[0]>,
            keyof PageBounds
          >;
        }[keyof Indexes]
  : never;
export type ScannedRows = AnyListOptions & {
  readonly rows: string;
  readonly index?: string;
  readonly prefix?: readonly (string | number)[];
};

/** What `map` can use. Its `db` and `timeMs` are those of the scanned version. */
export type MapContext<T extends WithData, C extends CollectionDeclaration> = QueryContext<T> & {
  readonly id: IdOf<C>;
  readonly row: SchemaOutput<C['schema']>;
  readonly total: Record<'add' | 'min' | 'max', (name: string, value: bigint | number) => void>;
};

/** What `finish` gets: the results of `map` by their names, and the version that was scanned, with its time. */
export type FinishedScan = Record<'totals' | 'minimums' | 'maximums', Map<string, bigint>> & {
  readonly version: number;
  readonly timeMs: number;
};
/** Why a scan has no totals. */
export type FailedScan = { readonly cause: string; readonly reason: string };

export type AnyScanOperation = TableOperation & {
  readonly over: (input: unknown) => ScannedRows;
  readonly map: (context: object, input: unknown) => void;
  readonly finish: (context: object, result: object, input: unknown) => unknown;
  readonly onFailure?: (context: object, failure: object, input: unknown) => unknown;
};

export type OperationKind = 'transaction' | 'scan' | 'signed' | 'query' | 'bulk' | 'import';

/** The last argument of `data.transaction` and `data.signed`. */
export type OperationOptions<Input> = {
  /**
   * Names what calls have in common, such as their warehouse, so that they run in the same part of a group.
   * The client calls it with a copy of the input, before the schema has checked it. It never changes a result.
   */
  readonly hint?: (input: Input) => string | number | null | undefined;
};

/** One thing that callers can do. Its kind decides which of the fields it has. */
export type TableOperation<Kind = OperationKind, Input = unknown, Reply = unknown> = {
  readonly kind: Kind;
  readonly input?: StandardSchema | undefined;
  readonly run?: (context: object, input: unknown) => unknown;
  readonly hint?: (input: unknown) => unknown;
  /** Missing in an import for any collection. */
  readonly collection?: string;
  readonly allow?: (caller: object, input?: unknown) => unknown;
  /** True if no writer can call it. */
  readonly scheduledOnly?: boolean;
  /** Exists only for the type checker. */
  readonly types?: { readonly input: Input; readonly reply: Reply };
};

/** The third argument of `defineTable`. */
export type DefinitionOptions<T extends WithData> = {
  readonly ids?: {
    /** Counts from the `createdMs` of an id. At least an hour. Default: a day. */
    readonly lifetimeMs?: number;
    /** The name that a writer's ids belong to. Default: the writer. */
    readonly caller?: (context: QueryContext<T> & { readonly writer: string }) => string;
  };
  /** The site whose passkeys can sign calls. */
  readonly passkeys?: { readonly relyingParty: string; readonly origins: readonly string[] };
};

/** What `defineTable` returns. */
export type TableDefinition<
  Data = DataDeclaration,
  Operations = Readonly<Record<string, TableOperation>>,
> = WithData<Data> & {
  readonly operations: Operations;
  readonly options: DefinitionOptions<WithData>;
};
