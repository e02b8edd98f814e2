/** Derives the type of a client from the type of a definition. */

import type { BuiltInRefusal } from '../../definition/refusals.ts';
import type {
  AnyListArguments,
  CollectionDeclaration,
  CollectionsOf,
  CounterNames,
  IdOf,
  IndexGroup,
  IndexPage,
  OwnRefusal,
  SchemaInput,
  SchemaOutput,
  StreamsOf,
  TableDefinition,
  TableOperation,
} from '../../definition/types.ts';
import type { TableRow } from '../../verifier/tables/batch.ts';
import type { OutcomeOptions, RequestOutcome } from '../requests/outcome.ts';
import type { SignedRequest } from '../requests/request.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import type { BulkCallOptions, ReadPoint, TableReadOptions, TicketedOptions } from './access.ts';
import type { BulkOutcome } from './bulk-calls.ts';
import type { OnceOptions, OperationOutcome, SigningOptions } from './calls.ts';
import type { EventReadOptions, StreamEvent, StreamPage } from './events.ts';
import type { ImportInput, ImportOptions, ImportOutcome } from './import/import.ts';
import type { ImportedRow } from './import/prepare.ts';
import type { LiveAnswer, LiveOptions } from './live.ts';
import type { ProvedValue } from './reads.ts';
import type { ScheduleClient } from './schedule.ts';

/** The codes with which a table can refuse a call. */
export type RefusalOf<T extends TableDefinition> =
  | OwnRefusal<T>
  | Exclude<BuiltInRefusal, 'may-have-run'>;

/** JSON has null in place of undefined, both for an input and for a reply. */
type SentReply<Reply> = Reply extends void ? null : Reply;
type SentInput<Input> = undefined extends Input ? Input | null : Input;
type CallArguments<Input, Options> = undefined extends Input
  ? [input?: Input, options?: Options]
  : [input: Input, options?: Options];

type RefusableCall<Arguments extends unknown[], Reply, Refusal> = {
  /** Rejects with a `RefusalError` if the call is refused. */
  (...given: Arguments): Promise<Reply>;
  /** Returns a refusal instead of rejecting. */
  readonly attempt: (...given: Arguments) => Promise<OperationOutcome<Reply, Refusal>>;
};

type MethodsByKind<Input, Reply, Refusal> = {
  transaction: RefusableCall<CallArguments<Input, OnceOptions>, Reply, Refusal>;
  /** Ends with the outcome of the finish. */
  scan: RefusableCall<CallArguments<Input, OnceOptions>, Reply, Refusal>;
  signed: RefusableCall<[input: Input, options: SigningOptions & WriteDeadline], Reply, Refusal> & {
    /** Makes a request for `$submit`. It needs no account. */
    readonly sign: (input: Input, options: SigningOptions) => Promise<SignedRequest>;
    /** Waits until a proof shows what became of a request. */
    readonly outcome: (
      request: SignedRequest,
      options?: OutcomeOptions,
    ) => Promise<RequestOutcome<Reply>>;
  };
  query: {
    (...given: CallArguments<Input, TableReadOptions>): Promise<ProvedValue<Reply>>;
    /** Yields the answer, and then each new one. */
    readonly watch: (
      ...given: CallArguments<Input, LiveOptions>
    ) => AsyncIterable<LiveAnswer<Reply>>;
  };
  bulk: (...given: CallArguments<Input, TicketedOptions>) => Promise<BulkOutcome>;
  import: (
    rows: ImportInput<ImportedRow<Input>>,
    options?: ImportOptions,
  ) => Promise<ImportOutcome>;
};

/** The rows of an export have a key instead of an id. */
type RowsOf<C extends CollectionDeclaration> = ImportInput<
  ImportedRow<SchemaInput<C['schema']>, IdOf<C>> | TableRow
>;

/** `Into` is the collection that the import names, if any. */
type ImportMethod<Rows extends CollectionsOf<TableDefinition>, Into> = [Into] extends [never]
  ? <Name extends keyof Rows>(
      rows: RowsOf<Rows[NoInfer<Name>]>,
      options: ImportOptions & { readonly into: Name },
    ) => Promise<ImportOutcome>
  : (rows: RowsOf<Rows[Into & keyof Rows]>, options?: ImportOptions) => Promise<ImportOutcome>;

type OperationMethod<O extends TableOperation, T extends TableDefinition> = O extends {
  readonly kind: 'import';
  readonly into?: (infer Into)[];
}
  ? ImportMethod<CollectionsOf<T>, Into>
  : MethodsByKind<
      SentInput<NonNullable<O['types']>['input']>,
      SentReply<NonNullable<O['types']>['reply']>,
      RefusalOf<T>
    >[O['kind']];

type CollectionClient<
  C extends CollectionDeclaration,
  Row = SchemaOutput<C['schema']>,
  Id = IdOf<C>,
> = {
  /** `value` is null if there is no such row. */
  readonly get: (id: Id, options?: TableReadOptions) => Promise<ProvedValue<Row | null>>;
  readonly list: (
    ...given: AnyListArguments<C, TableReadOptions>
  ) => Promise<IndexPage<Row, Id> & ReadPoint>;
  /** Yields every row of one version, in no particular order. It needs no index, but downloads the whole table. */
  readonly all: (
    options?: TableReadOptions,
  ) => AsyncIterable<ProvedValue<Row> & { readonly id: Id }>;
  /** Yields the row or null, and then each change. */
  readonly watch: (id: Id, options?: LiveOptions) => AsyncIterable<LiveAnswer<Row | null>>;
  /** Yields one page of a list, and then each change. */
  readonly watchList: (
    ...given: AnyListArguments<C, LiveOptions>
  ) => AsyncIterable<LiveAnswer<IndexPage<Row, Id>>>;
  /** A file for `anwansi verify` that shows the ids of all rows in a group, and that there are no others. */
  readonly proveGroup: (index: keyof C['indexes'], group: IndexGroup) => Promise<Uint8Array>;
  /** The row's key in the table. */
  readonly key: (id: Id) => string;
};

type CounterClient = {
  /** `value` is 0 if nothing has been added. */
  readonly get: (id: string, options?: TableReadOptions) => Promise<ProvedValue<number>>;
  /** Yields the value, and then each change. */
  readonly watch: (id: string, options?: LiveOptions) => AsyncIterable<LiveAnswer<number>>;
  /** The counter's key in the table. */
  readonly key: (id: string) => string;
};

type StreamClient<Value> = {
  readonly read: (options?: EventReadOptions) => Promise<StreamPage<Value>>;
  /** Yields each event, and waits for more. */
  readonly follow: (options?: EventReadOptions) => AsyncIterable<StreamEvent<Value> & ReadPoint>;
};

type CallableName<O, Name> = O extends { readonly scheduledOnly: true } ? never : Name;

/** A table with one method for each operation of its definition. Everything that it returns is verified. */
export type TableClient<T extends TableDefinition> = {
  readonly [Name in keyof T['operations'] as CallableName<
    T['operations'][Name],
    Name
  >]: OperationMethod<T['operations'][Name], T>;
} & {
  readonly $rows: {
    readonly [Name in keyof CollectionsOf<T>]: CollectionClient<CollectionsOf<T>[Name]>;
  };
  readonly $counters: { readonly [Name in CounterNames<T>]: CounterClient };
  readonly $events: {
    readonly [Name in keyof StreamsOf<T>]: StreamClient<SchemaOutput<StreamsOf<T>[Name]>>;
  };
  readonly $schedule: ScheduleClient;
  /** Relays a signed request from anyone, and rejects any other message. */
  readonly $submit: (
    request: unknown,
    options?: WriteDeadline,
  ) => Promise<OperationOutcome<unknown, RefusalOf<T>>>;
  /** Builds all indexes of a collection. It is safe to repeat. */
  readonly $reindex: (
    input: { readonly collection: keyof CollectionsOf<T> },
    options?: BulkCallOptions,
  ) => Promise<BulkOutcome>;
  /** The table's address, in hexadecimal. */
  readonly $address: string;
  /** The public key that this client writes with, in hexadecimal. */
  readonly $writer: string;
  /** Ends all watchers and followers of events, and resolves when all transactions have their outcome. */
  readonly $close: () => Promise<void>;
};
