/** How `table apply` hides fields and `table get` shows them, and the files of group keys and openings. */
import { hex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { isRecord, parseJson } from '../../../protocol/json.ts';
import { canonicalText } from '../../../protocol/table/row.ts';
import { readBounded, writeSecretOnce } from '../../base/files.ts';
import { savedText } from '../../base/saved-text.ts';
import {
  committedField,
  createGroupKey,
  createOpening,
  groupSecret,
  hideField,
  isHiddenField,
  openField,
} from '../../client/tables/private-fields.ts';
import type { Streamed, TableMessage, TableRow } from '../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../verifier/tables/error.ts';
import {
  checkOpening,
  type FieldOpening,
  type FieldPlace,
  isPrivateField,
  type PrivateField,
} from '../../verifier/tables/opening.ts';
import type { RowFileOptions } from '../../verifier/tables/tabular-file.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { fileOption, printResult, textOption } from './open.ts';

/** An opening with the longest value fits, even if someone has indented it. */
const secretFileBytesMax = 2 ** 20;

async function readSecret(path: string): Promise<string> {
  const bytes = await readBounded(path, secretFileBytesMax);
  return bytes instanceof Uint8Array ? (savedText(bytes) ?? '') : '';
}

async function readGroupKey(path: string): Promise<string> {
  const text = await readSecret(path);
  if (groupSecret(text) === null) throw catalogued('GROUP_KEY_INVALID', `${path} has no group key`);
  return text;
}

export const tableGroupKey = defineCommand({
  name: 'table group-key',
  summary: 'Create a key that hides fields of rows from everyone who does not have it.',
  examples: [['anwansi table group-key deal.key', 'Give a copy to each party of the deal.']],
  arguments: { file: { kind: 'path', describe: 'The new file. Only you can read it.' } },
  run: async (context, { file }) => {
    if (file === '-') throw usageError('a group key is never printed', 'Name a file.');
    if (!(await writeSecretOnce(file, `${createGroupKey()}\n`)))
      throw catalogued(
        'OUTPUT_EXISTS',
        `${file} already exists, and was not changed`,
        'Choose another name.',
      );
    printResult(context, { file }, [`wrote the group key to ${file}`]);
  },
});

/**
 * Saves an opening, unless the file has one for the same place and value.
 * @returns The opening that is in the file.
 * @throws CliError OUTPUT_EXISTS if the file has anything else
 */
async function keptOpening(
  path: string,
  fresh: FieldOpening,
  isDryRun = false,
): Promise<FieldOpening> {
  const isNew = isDryRun
    ? (await readBounded(path, 0)) === null
    : await writeSecretOnce(path, `${canonicalText(fresh)}\n`);
  if (isNew) return fresh;
  const text = await readSecret(path);
  try {
    const saved = parseJson(text) as FieldOpening | null;
    if (saved && checkOpening(fresh, committedField(saved), { ...fresh, salt: saved.salt }))
      return saved;
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TableError)) throw error;
  }
  throw otherOpening(path);
}

function otherOpening(path: string): Error {
  return catalogued(
    'OUTPUT_EXISTS',
    `${path} already exists, and is not the opening of this field and value`,
    'Choose another name. Keep that file if it is the only opening of an earlier value.',
  );
}

export const hideOptions = {
  private: {
    kind: 'repeated',
    placeholder: 'FIELD',
    describe:
      'Hide this field of every line. If the program stores it elsewhere, write FIELD=NAME, FIELD@ROW or FIELD=NAME@ROW; {key} in ROW is the line’s key.',
  },
  groupKey: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'Encrypt the private fields for the holders of this key.',
  },
  variant: textOption('TEXT', 'Make the private fields differ from earlier ones of equal value.'),
  opening: fileOption(
    'Instead of --group-key: send only a hash, and save the value in this file. A retry reuses it.',
  ),
} as const;

type HideValues = OptionValues<typeof hideOptions> & {
  readonly each: string | undefined;
  readonly edit: boolean;
  readonly dryRun: boolean;
};

/** Refuses each combination in which a value that was meant to be hidden could be sent as it is. */
export function checkHideOptions(values: HideValues): void {
  const { groupKey, variant, opening } = values;
  if (values.private.length === 0) {
    if ((groupKey ?? variant ?? opening) === undefined) return;
    throw usageError('no field is named as private, so nothing was sent', 'Add --private FIELD.');
  }
  if ((groupKey === undefined) === (opening === undefined))
    throw usageError(
      '--private needs either --group-key or --opening',
      'Use --group-key FILE to encrypt the value, or --opening FILE to send only its hash.',
    );
  if (variant !== undefined && groupKey === undefined)
    throw usageError('--variant needs --group-key', 'Leave out --variant.');
  if (values.each !== undefined)
    throw usageError('--each cannot have private fields', 'Send it in a separate command.');
}

function parsePrivateOption(text: string) {
  const [, member, field = member, row = '{key}'] =
    /^([^=@]+)(?:=([^@]+))?(?:@(.+))?$/s.exec(text) ?? [];
  if (member === undefined || field === undefined)
    throw usageError(`--private ${quoted(text)} is not valid`, 'Write FIELD or FIELD=NAME@ROW.');
  return { member, field, row };
}

type ReadMessages = (options: RowFileOptions) => Promise<Streamed<TableMessage> | null>;

/** Reads all lines. Except in a dry run, it withholds the reader's messages, which can quote a value. */
async function readDiscreetly(
  read: ReadMessages,
  options: RowFileOptions,
  isDryRun: boolean,
): Promise<readonly TableMessage[]> {
  const advice = 'To see the details, which may quote a private value, add --dry-run.';
  const note = isDryRun ? options.note : () => options.note(`there is a warning. ${advice}`);
  const lines: TableMessage[] = [];
  try {
    for await (const line of (await read({ ...options, note })) ?? []) lines.push(line);
  } catch (error) {
    if (isDryRun || !(error instanceof ProtocolError) || options.signal?.aborted) throw error;
    const line = error instanceof TableError ? error.detail.line : null;
    const place = line === null ? 'the file' : `line ${line} of the file`;
    throw catalogued(error.code, `${place} cannot be read`, advice);
  }
  return lines;
}

/** The lines of a file with their private fields hidden; null if it has none. An opening is saved first. */
export async function hiddenMessages(
  address: Uint8Array,
  values: HideValues,
  read: ReadMessages,
  options: RowFileOptions,
): Promise<readonly TableMessage[] | null> {
  const { variant, opening, dryRun } = values;
  const fields = values.private.map(parsePrivateOption);
  const groupKey = values.groupKey === undefined ? null : await readGroupKey(values.groupKey);
  const lines = await readDiscreetly(read, options, dryRun);
  if (groupKey === null && lines.length * fields.length > 1)
    throw usageError('--opening is for one field of one line', 'Send each in its own command.');
  let hashAt: FieldPlace | undefined;
  const hide = async (place: FieldPlace, value: unknown): Promise<PrivateField> => {
    if (isPrivateField(value) && value.box === undefined) hashAt ??= place;
    if (groupKey === null)
      return committedField(await keptOpening(opening!, createOpening(place, value), dryRun));
    // An export has fields in their stored form. Only decryption shows that one is safe to send.
    const isKept =
      isHiddenField(value) && (await openField(groupKey, place, value).catch(() => null));
    return isKept ? value : hideField(groupKey, place, value, { variant });
  };
  const hidden: TableMessage[] = [];
  for (const { key, message, line = hidden.length + 1 } of lines) {
    const isDeletion = values.edit && message === null;
    let sent = message;
    for (const { member, field, row } of isDeletion ? [] : fields) {
      // If the name is misspelled, the line may have the value in another field.
      if (!isRecord(message) || !Object.hasOwn(message, member))
        throw new TableError(
          'PRIVATE_FIELD_INVALID',
          `line ${line} has no field ${quoted(member)} to hide, so nothing was sent`,
          { key, line },
        );
      const place = { table: hex(address), key: row.replaceAll('{key}', () => key), field };
      sent = { ...(sent as object), [member]: await hide(place, message[member]) };
    }
    hidden.push({ key, message: sent, line });
  }
  if (hashAt !== undefined)
    options.note(
      `the field ${quoted(hashAt.field)} of the row ${quoted(hashAt.key)} looks like a committed field; its hash becomes the private value`,
    );
  return hidden.length === 0 ? null : hidden;
}

export const showOptions = {
  groupKey: {
    kind: 'sources',
    placeholder: 'FILE',
    describe: 'Show the private fields that these keys can decrypt.',
  },
  private: textOption('FIELD', 'The field that --opening discloses.'),
  opening: fileOption('Output file for an opening, which discloses one field to an outsider.'),
} as const;

/** `shown` is the row with its decrypted values in place. `json` has them beside the stored row. */
type ShownRow = {
  readonly shown: unknown;
  readonly json: { readonly private?: object; readonly rejected?: readonly string[] };
};
export type ShowRow = (address: Uint8Array, row: TableRow) => Promise<ShownRow>;

/** Returns a function that decrypts the private fields of a row, and saves the requested opening. */
export async function rowShower(
  { output }: Context,
  values: OptionValues<typeof showOptions> & { readonly range: boolean },
): Promise<ShowRow> {
  const { private: disclosed, opening: path } = values;
  const canDisclose = disclosed !== undefined && path !== undefined && values.groupKey.length > 0;
  if ((disclosed ?? path) !== undefined && !canDisclose)
    throw usageError(
      'an opening needs a key, a field and a file',
      'Write: --group-key FILE --private FIELD --opening FILE',
    );
  const groupKeys = await Promise.all(values.groupKey.map(readGroupKey));
  return async (address, { key, value }) => {
    if (groupKeys.length === 0) return { shown: value, json: {} };
    const fields = new Map(isRecord(value) ? Object.entries(value) : []);
    const open = (field: string): Promise<FieldOpening> =>
      openField(groupKeys, { table: hex(address), key, field }, fields.get(field));
    const opened: [string, unknown][] = [];
    const rejected: string[] = [];
    for (const [field, stored] of fields) {
      if (!isPrivateField(stored)) continue;
      try {
        opened.push([field, (await open(field)).value]);
        output.note(`decrypted ${quoted(field)} of ${quoted(key)}, which matches its hash`);
      } catch (error) {
        if (!(error instanceof TableError)) throw error;
        if (error.code === 'PRIVATE_FIELD_UNREADABLE') {
          output.note(error.message);
          continue;
        }
        // Any writer can store such a field, so it must not keep a reader from the other rows.
        if (!values.range) throw error;
        rejected.push(field);
        output.warn(error.message);
      }
    }
    if (canDisclose) {
      const opening = await open(disclosed);
      if ((await keptOpening(path, opening)).salt !== opening.salt) throw otherOpening(path);
    }
    const shown = opened.length === 0 ? value : Object.fromEntries([...fields, ...opened]);
    return {
      shown,
      json: { private: Object.fromEntries(opened), ...(rejected.length > 0 && { rejected }) },
    };
  };
}
