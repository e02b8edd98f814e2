/** What a transaction can do to a table. */

import { addressShape, sizedText, tokensShape } from '../../codec/common.ts';
import {
  bigUint,
  bool,
  extended,
  extendedEither,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { adversaryWords } from '../../job/job.ts';
import { digestBytes, lossExponentMax } from '../../params.ts';
import type { RulesFeatures } from '../../versions.ts';
import { separatorShape } from '../trie/path.ts';
import type { TableFormat } from './format.ts';
import {
  batchTagShape,
  entryField,
  hintsField,
  largeOrderField,
  type OrderSize,
  orderBytesMax,
  orderFields,
  ownerCountMax,
  type TableOrder,
} from './orders.ts';
import {
  cidShape,
  countShape,
  eachShape,
  type GatherInput,
  messageFuelMax,
  roundBytesMax,
  roundCountMax,
} from './rounds.ts';

export const tableNameShape = sizedText(72, 1);
export const writerCountMax = 64;

/** The address of a table. An account has at most one table with a given name. */
export function tableAddress(network: Uint8Array, owner: Uint8Array, name: string): Uint8Array {
  return hash('table', network, owner, name);
}

/** The settings that the owner can change. */
export const tableSettingFields = {
  /** Without a program, only the owner's edits can change the table. */
  program: nullable(cidShape),
  /** The accounts that may write in addition to the owner; null allows anyone. */
  writers: nullable(list(addressShape, writerCountMax)),
};

export { ownerCountMax };

/** Who controls a table in place of the account that created it. */
export const tableControlFields = {
  /** In ascending order. */
  owners: list(addressShape, ownerCountMax, 1),
  /** How many owners must approve a change; null if the table is sealed. */
  threshold: nullable(uint(ownerCountMax, 1)),
  /** Whether other writers may send only orders. */
  reservesBulk: bool,
};

/** The terms that are fixed for the lifetime of the table. */
export const tableTermFields = {
  lossExponent: uint(lossExponentMax, 1),
  adversary: oneOf(adversaryWords),
};

/** What a transition is asked to do. */
export const tableBatchFields = {
  /** An arbitrary number that the writer can use to find the transition later. */
  tag: batchTagShape,
  /** Lines of `[key, message]`. `each` is a message for every existing row, and is delivered first. */
  batch: nullable(struct({ cid: cidShape, bytes: uint(roundBytesMax, 1) })),
  each: eachShape,
  /** In an edit, the messages are the new row values. Only the owner may edit. */
  isEdit: bool,
  /** The fuel limit per message. */
  fuel: bigUint(messageFuelMax, 1n),
  rounds: uint(roundCountMax, 1),
};

export const transitionRequestFields = {
  ...tableBatchFields,
  /**
   * The program that the writer expects the table to have when the transition begins; null for an edit.
   */
  program: tableSettingFields.program,
  /** The version that the table must have when the transition begins; null allows any. */
  expected: nullable(countShape),
  /** Pays for the transition's jobs and the deposit for growth. The rest is refunded. */
  budget: tokensShape,
};

/** Users build these values, so they have no tags. The functions below tell their versions. */
export const tableChangeShape = union({
  /** With the field `separator`, even if it is null, the table has format 2. */
  create: extended(
    { name: tableNameShape, ...tableSettingFields, ...tableTermFields },
    { separator: separatorShape },
  ),
  apply: struct({ table: addressShape, ...transitionRequestFields }),
  /** `replaces` is the id of the settings that the table must have. */
  configure: extendedEither(
    { table: addressShape, ...tableSettingFields },
    { control: struct(tableControlFields) },
    { replaces: fixedBytes(digestBytes) },
  ),
  cancel: struct({ table: addressShape, writer: addressShape, tag: tableBatchFields.tag }),
  delete: struct({ table: addressShape }),
  /**
   * Signed with a seat's key. Confirms that the seat stores the page list with this root, and all pages
   * in the buckets that it holds in this seat set.
   */
  stored: struct({ table: addressShape, root: cidShape, seatSet: addressShape }),
  order: extended({ table: addressShape, ...orderFields }, largeOrderField, entryField, hintsField),
  convert: struct({ table: addressShape, tag: batchTagShape, budget: tokensShape }),
});
export type TableChange = ShapeOf<typeof tableChangeShape>;
export type TableChangeOf<K extends TableChange['kind']> = Extract<TableChange, { kind: K }>;

/** Whether rules with these features know the layout of a change. */
export function knowsLayout(features: RulesFeatures, change: TableChange): boolean {
  if ('hints' in change) return features.orderHints;
  if ('entry' in change) return features.tableTransactions;
  if (change.kind === 'order')
    return 'fuelMax' in change
      ? features.largeOrders
      : features.orders && change.lines.length <= orderBytesMax;
  if ('replaces' in change) return features.replacedSettings;
  if (change.kind === 'convert' || 'separator' in change) return features.trieTables;
  return 'control' in change ? features.sharedTables : features.tables;
}

/** The format of the table that a change creates. */
export function createdFormat({
  separator,
}: TableChangeOf<'create'>):
  | { readonly format: 1 }
  | { readonly format: 2; readonly separator: string | null } {
  return separator === undefined ? { format: 1 } : { format: 2, separator };
}

export function orderSizeOf(fuelMax: TableChangeOf<'order'>['fuelMax']): OrderSize {
  return fuelMax === undefined ? { size: 'small' } : { size: 'large', fuelMax };
}

/** The order that a change of this writer adds to its table. */
export function orderOf(
  writer: Uint8Array,
  change: Omit<TableChangeOf<'order'>, 'kind' | 'table'>,
): TableOrder {
  const { tag, lines, fuel, rounds, program, expected, budget, fuelMax, entry = 'step' } = change;
  const fields = { writer, tag, lines, fuel, rounds, program, expected, budget };
  const sized = orderSizeOf(fuelMax);
  return sized.size === 'small' || entry === 'step'
    ? { ...fields, ...sized, entry: 'step' }
    : { ...fields, ...sized, entry, hints: change.hints ?? null };
}

/** The ledger runs a conversion as an edit without messages. @see spec/protocol/trie.md Z113 */
export function conversionRequest(change: TableChangeOf<'convert'>): TableChangeOf<'apply'> {
  const nothing = { batch: null, each: null, program: null, expected: null };
  return { ...change, ...nothing, kind: 'apply', isEdit: true, fuel: 1n, rounds: 1 };
}

/** Whether a request, a run or a record is that of a conversion. */
export function isConversion({
  batch,
  each,
  isEdit,
}: Pick<TableChangeOf<'apply'>, 'batch' | 'each' | 'isEdit'>): boolean {
  return isEdit && batch === null && each === null;
}

type BulkRequest = Pick<TableChangeOf<'apply'>, 'batch' | 'each' | 'isEdit' | 'fuel'>;

/** The format of the version that a bulk batch makes. */
export function formatAfter(before: TableFormat, request: BulkRequest): TableFormat {
  return isConversion(request) ? 2 : before;
}

/** The input of the first gather of a bulk batch, or with `round`, of the gather after that round. */
export function gatherInputOf(
  table: Pick<GatherInput, 'format' | 'root'> & { readonly patch?: Uint8Array | null },
  request: BulkRequest,
  round?: Pick<GatherInput, 'root' | 'values'>,
): GatherInput {
  const fields = round
    ? { ...round, batch: null, isEach: false }
    : { root: table.root, values: [], batch: request.batch, isEach: request.each !== null };
  const format = formatAfter(table.format, request);
  switch (format) {
    case 1:
      return { ...fields, format };
    case 2:
      return {
        ...fields,
        format,
        fuel: request.isEdit ? 0n : request.fuel,
        patch: table.patch ?? null,
      };
  }
}
