/** What a transaction can do to a table. */
import {
  bigUint,
  bool,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import { hash } from '../crypto/hash.ts';
import { adversaryWords } from '../job/job.ts';
import { addressShape, sizedText, tokensShape } from '../machine/value.ts';
import { lossExponentMax } from '../params.ts';
import {
  cidShape,
  countShape,
  eachShape,
  messageFuelMax,
  roundBytesMax,
  roundCountMax,
} from './round.ts';

export const tableNameShape = sizedText(72, 1);
export const writerCountMax = 64;

/** An account has one table under a name. */
export function tableAddress(network: Uint8Array, owner: Uint8Array, name: string): Uint8Array {
  return hash('table', network, owner, name);
}

/** What an owner can change. */
export const tableSettingFields = {
  /** Without one, only its owner's edits change it. */
  program: nullable(cidShape),
  /** The accounts that may write beside its owner; null for anybody. */
  writers: nullable(list(addressShape, writerCountMax)),
};

/** For its whole life. */
export const tableTermFields = {
  lossExponent: uint(lossExponentMax, 1),
  adversary: oneOf(adversaryWords),
};

/** What a transition is asked to do. */
export const tableBatchFields = {
  /** Any number by which its writer finds it again. */
  tag: bigUint(2n ** 64n - 1n),
  /** Lines of `[key, message]`, and a message for each row that exists, which comes first. */
  batch: nullable(struct({ cid: cidShape, bytes: uint(roundBytesMax, 1) })),
  each: eachShape,
  /** The messages are the new rows. Only for the owner. */
  isEdit: bool,
  /** For each message. */
  fuel: bigUint(messageFuelMax, 1n),
  rounds: uint(roundCountMax, 1),
};

export const transitionRequestFields = {
  ...tableBatchFields,
  /** The one that its writer means, which must be the table's when it begins; null for an edit. */
  program: tableSettingFields.program,
  /** The version that the table must have when it begins; null for any. */
  expected: nullable(countShape),
  /** Pays its jobs and the deposit for growth. The rest comes back. */
  budget: tokensShape,
};

export const tableChangeShape = union({
  create: struct({ name: tableNameShape, ...tableSettingFields, ...tableTermFields }),
  apply: struct({ table: addressShape, ...transitionRequestFields }),
  configure: struct({ table: addressShape, ...tableSettingFields }),
  cancel: struct({ table: addressShape, writer: addressShape, tag: tableBatchFields.tag }),
  delete: struct({ table: addressShape }),
  /** By the key of a seat: it has the list with this root, and all pages of its buckets among these seats. */
  stored: struct({ table: addressShape, root: cidShape, seatSet: addressShape }),
});
export type TableChange = ShapeOf<typeof tableChangeShape>;
export type TableChangeOf<K extends TableChange['kind']> = Extract<TableChange, { kind: K }>;
