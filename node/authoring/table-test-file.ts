/** Reads the files of a table's test: NAME.input and NAME.expected. */
import { z } from 'zod';
import { unhex, utf8 } from '../../protocol/bytes.ts';
import { timeMsMax } from '../../protocol/params.ts';
import { ownerCountMax } from '../../protocol/table/encoding/orders.ts';
import { eachBytesMax, messageFuelMax } from '../../protocol/table/encoding/rounds.ts';
import {
  compareKeys,
  InvalidRow,
  keyText,
  parseJsonText,
  valueText,
} from '../../protocol/table/row.ts';
import { separatorBytesMax } from '../../protocol/table/trie/path.ts';
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import { transactionFuel } from '../base/defaults.ts';
import { savedText } from '../base/saved-text.ts';
import { AuthoringError } from '../program/error.ts';
import { type SignerIds, signerIdsOf, signerName, withIds } from './test-signers.ts';

/** The time for which a signed request is valid, unless its line has a deadline. */
const requestLifetimeMs = 3_600_000;

/** What a line of settings changes for the lines after it. */
type TestSettings = {
  readonly entry: 'transact' | 'step';
  readonly writer: Uint8Array;
  readonly timeMs: number;
  /** Only transactions depend on the rest. */
  readonly separator: string | null;
  readonly owners: readonly Uint8Array[];
  readonly createdMs: number;
  readonly fuel: bigint;
};

/** How a message is signed. */
export type TestRequest = {
  readonly signer: string;
  readonly nonce: string;
  readonly deadlineMs: number;
};

/** A batch of a test. Each message to `transact` is a batch of its own. */
export type TestBatch = TestSettings & {
  readonly isEdit: boolean;
  /** The line of the file at which it begins. */
  readonly first: number;
  each: string | null;
  /** As `[key, message]`, each with its line of the file. */
  readonly messages: { readonly text: string; readonly line: number }[];
  /** Present if the message is the body of a signed request. */
  readonly request?: TestRequest;
};

const present = z.unknown().refine((value) => value !== undefined);
const address = z
  .string('expected 64 hexadecimal digits')
  .regex(/^[\da-f]{64}$/i, 'expected 64 hexadecimal digits')
  .transform((text) => unhex(text.toLowerCase())!);
const time = z.int().min(0).max(timeMsMax);
const settingsLine = z.strictObject({
  entry: z.enum(['transact', 'step']).exactOptional(),
  writer: address.exactOptional(),
  timeMs: time.exactOptional(),
  separator: z
    .string()
    .refine(
      (text) => text !== '' && text.isWellFormed() && utf8(text).length <= separatorBytesMax,
      `expected 1 to ${separatorBytesMax} bytes`,
    )
    .exactOptional(),
  owners: z.array(address).min(1).max(ownerCountMax).exactOptional(),
  createdMs: time.exactOptional(),
  fuel: z.int().min(1).max(Number(messageFuelMax)).transform(BigInt).exactOptional(),
});
const signedLine = z.strictObject({
  key: present,
  message: present,
  signer: signerName,
  nonce: z.int().min(0).exactOptional(),
  deadlineMs: time.exactOptional(),
});
const batchLine = z.union([
  z.strictObject({ key: present, value: present }),
  z.strictObject({ key: present, message: present }),
  z.strictObject({ each: present }),
]);
const repeated = z.literal(true).exactOptional();
const expectedLine = z.union([
  z.strictObject({ key: present, value: present }),
  z.strictObject({ key: z.string(), reply: present, repeated }),
  z.strictObject({ key: z.string(), refused: z.string(), repeated }),
  z.strictObject({ key: z.string().nullable().default(null), failed: z.string(), repeated }),
]);

/**
 * Passes each non-comment line to `take`, with ids for placeholders, and an empty line as undefined.
 * @throws AuthoringError PROGRAM_TEST_FILE
 */
function readLines(
  file: string,
  bytes: Uint8Array,
  ids: SignerIds,
  take: (data: unknown, line: number) => void,
) {
  const wrong = (reason: string) => new AuthoringError({ code: 'PROGRAM_TEST_FILE', file, reason });
  const lines = savedText(bytes)?.split('\n');
  if (lines === undefined) throw wrong('it is not UTF-8 or UTF-16: save it as UTF-8');
  for (const [at, text] of lines.map((line) => withIds(line.trim(), ids)).entries())
    try {
      if (!text.startsWith('#')) take(text === '' ? undefined : parseJsonText(text), at + 1);
    } catch (error) {
      throw error instanceof InvalidRow ? wrong(`line ${at + 1}: ${error.message}`) : error;
    }
}

/** @throws InvalidRow */
function parseSettings(data: unknown): Partial<TestSettings> {
  const { data: settings, error } = settingsLine.safeParse(data);
  if (settings !== undefined) return settings;
  const names = Object.keys(settingsLine.shape).map((name) => `"${name}"`);
  const [{ path, message }] = error.issues as [z.core.$ZodIssue];
  throw new InvalidRow(
    path.length > 0
      ? `"${String(path[0])}": ${message}`
      : `expected {"key","value"}, {"key","message"}, {"each"}, or a line with only settings: ${names.join(', ')}`,
  );
}

/**
 * Returns null if the line has no `signer`.
 * @throws InvalidRow
 */
function parseSigned(data: unknown): z.infer<typeof signedLine> | null {
  if (!('signer' in Object(data))) return null;
  const { data: signed, error } = signedLine.safeParse(data);
  if (signed !== undefined) return signed;
  const [{ path, message }] = error.issues as [z.core.$ZodIssue];
  throw new InvalidRow(
    `${path.length > 0 ? `"${String(path[0])}"` : 'a signed request'}: ${message}`,
  );
}

/** @throws AuthoringError PROGRAM_TEST_FILE */
export function readSignerIds(file: string, bytes: Uint8Array): SignerIds {
  const signers: string[] = [];
  readLines(file, bytes, new Map(), (data) => {
    const signed = parseSigned(data);
    if (signed !== null) signers.push(signed.signer);
  });
  return signerIdsOf(signers, savedText(bytes)!);
}

export const zeroAddress = new Uint8Array(32);

/**
 * Parses the line format described in programs/templates/transact/README.md.
 * @throws AuthoringError PROGRAM_TEST_FILE
 */
export function readBatches(
  file: string,
  bytes: Uint8Array,
  exports: Pick<ProgramExports, 'transact' | 'render'> = { render: true },
): readonly TestBatch[] {
  const batches: TestBatch[] = [];
  let settings: TestSettings = {
    entry: exports.transact ? 'transact' : 'step',
    writer: zeroAddress,
    timeMs: 0,
    separator: null,
    owners: [zeroAddress],
    createdMs: 0,
    fuel: transactionFuel,
  };
  let open: TestBatch | null = null;
  // A replay has the deadline of the first request with its nonce, even if the time has changed.
  const deadlines = new Map<string, number>();
  const requestOf = (signed: z.infer<typeof signedLine>, line: number): TestRequest => {
    const nonce = `${signed.signer}_${signed.nonce ?? `line-${line}`}`;
    const deadlineMs =
      signed.deadlineMs ?? deadlines.get(nonce) ?? settings.timeMs + requestLifetimeMs;
    if (!deadlines.has(nonce)) deadlines.set(nonce, deadlineMs);
    return { signer: signed.signer, nonce, deadlineMs };
  };
  readLines(file, bytes, readSignerIds(file, bytes), (data = {}, line) => {
    const signed = parseSigned(data);
    const given = signed ?? batchLine.safeParse(data).data;
    if (given === undefined) {
      const changes = parseSettings(data);
      if (changes.separator !== undefined && batches.length > 0)
        throw new InvalidRow('"separator" must come before all rows and messages');
      settings = { ...settings, ...changes };
      open = null;
      return;
    }
    const isEdit = 'value' in given;
    const entry = 'message' in given ? settings.entry : 'step';
    if (!isEdit && !(entry === 'step' ? exports.render : exports.transact))
      throw new InvalidRow(`this message goes to ${entry}, which the program does not export`);
    if (signed !== null && entry === 'step')
      throw new InvalidRow('a signed request must go to transact, and not to step');
    if (open?.isEdit !== isEdit || [entry, open.entry].includes('transact')) {
      const request = signed && { request: requestOf(signed, line) };
      open = { ...settings, entry, isEdit, first: line, each: null, messages: [], ...request };
      batches.push(open);
    }
    if ('key' in given) {
      const text = `[${keyText(given.key)},${valueText('value' in given ? given.value : given.message)}]`;
      open.messages.push({ text, line });
      return;
    }
    if (open.each !== null)
      throw new InvalidRow(
        'a batch can have only one "each": start a new batch with an empty line',
      );
    open.each = valueText(given.each);
    if (utf8(open.each).length > eachBytesMax)
      throw new InvalidRow(`a message to each row can have at most ${eachBytesMax} bytes`);
  });
  return batches;
}

export const rowLine = (key: string, value: string): string => `{"key":${key},"value":${value}}`;

export const replyLine = (key: string, reply: unknown, isRepeat = false): string =>
  `{"key":${keyText(key)},"reply":${valueText(reply)}${isRepeat ? ',"repeated":true' : ''}}`;

/** Reads expected results in the order of a run's output: outcomes of messages, then rows by key. */
export function readExpected(file: string, bytes: Uint8Array, ids: SignerIds): readonly string[] {
  const events: string[] = [];
  const rows: { key: string; text: string }[] = [];
  readLines(file, bytes, ids, (data) => {
    if (data === undefined) return;
    const given = expectedLine.safeParse(data).data;
    if (given === undefined)
      throw new InvalidRow(
        'expected {"key","value"}, {"key","reply"}, {"key","refused"} or {"key","failed"}',
      );
    if ('value' in given)
      rows.push({ key: `${given.key}`, text: rowLine(keyText(given.key), valueText(given.value)) });
    else
      events.push(
        'reply' in given
          ? replyLine(given.key, given.reply, given.repeated)
          : JSON.stringify(given),
      );
  });
  return [...events, ...rows.sort((a, b) => compareKeys(a.key, b.key)).map(({ text }) => text)];
}
