/** Adapters that give a machine access to the outside world: one web service, one folder, or one log. */
import { createReadStream } from 'node:fs';
import { appendFile, lstat, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { MIMEType } from 'node:util';
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { textBytesMax } from '../../../protocol/machine/value.ts';
import { writeWhole } from '../../base/files.ts';
import { flushFolder, makeFolder } from '../../base/folders.ts';
import { nullIfMissing } from '../../base/system-error.ts';
import { type Adapter, MachineError } from '../../program/machine.ts';
import { sentJson } from '../../program/machine-json.ts';

/** The request timeout. Later messages wait while a request is in progress. */
const requestMsMax = 10_000;
/** At 16 KiB per file, a folder stays below 160 MiB. */
const fileCountMax = 10_000;

function expected(what: string): never {
  throw new MachineError('MESSAGE_INVALID', `expected ${what}`);
}

/** A string can take twice as many bytes in UTF-16 as it does in an answer. */
const readBytesMax = 2 * textBytesMax + 2;

/** Decodes bytes in a charset, which a UTF-16 byte order mark overrides. Invalid bytes are an error. */
async function shortText(
  chunks: AsyncIterable<Uint8Array> | [],
  charset = 'utf-8',
): Promise<string> {
  const tooLong = (): never => {
    throw new MachineError('ADAPTER_FAILED', `the answer has more than ${textBytesMax} bytes`);
  };
  let bytes: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    bytes = concatBytes(bytes, chunk);
    if (bytes.length > readBytesMax) tooLong();
  }
  const marked = { fffe: 'utf-16le', feff: 'utf-16be' }[hex(bytes.subarray(0, 2)) as string];
  // In UTF-8, a leading U+FEFF is kept, so that `read` returns exactly what `write` was given.
  const options = { fatal: true, ignoreBOM: !marked };
  const text = tryOrNull(() => new TextDecoder(marked ?? charset, options).decode(bytes));
  if (text === null)
    throw new MachineError(
      'ADAPTER_FAILED',
      `the answer cannot be read as text in ${marked ?? charset}`,
    );
  return utf8(text).length > textBytesMax ? tooLong() : text;
}

function charsetOf({ headers }: Response): string | undefined {
  const type = tryOrNull(() => new MIMEType(headers.get('content-type') ?? ''));
  return type?.params.get('charset') ?? undefined;
}

/** `get {path}` and `post {path, body}` under one base URL. Redirects are returned, not followed. */
export function httpAdapter({ origin, pathname }: URL): Adapter {
  const base = origin + pathname.replace(/\/?$/, '/');
  return async ({ id, method, value }, signal) => {
    const { path, body = null } = Object(value);
    if ((method !== 'get' && method !== 'post') || typeof path !== 'string')
      expected('get {path} or post {path, body}');
    if (method === 'get' && body !== null) expected('no body with get');
    const url = path.isWellFormed() ? URL.parse(path, base) : null;
    // Some servers treat these sequences as separators or dots, which would escape the base URL.
    if (
      !url?.href.startsWith(base) ||
      /%(2[5ef]|5c)|;/i.test(url.href.slice(base.length).split('?')[0]!)
    )
      expected('a path below the URL of the adapter');
    const posted = {
      method: 'POST',
      body: sentJson(body),
      headers: { 'content-type': 'application/json', 'idempotency-key': `"${id}"` },
    };
    const timeout = AbortSignal.timeout(requestMsMax);
    try {
      const response = await fetch(url, {
        ...(method === 'post' ? posted : {}),
        redirect: 'manual',
        signal: AbortSignal.any([signal, timeout]),
      });
      return {
        status: response.status,
        body: await shortText(response.body ?? [], charsetOf(response)),
      };
    } catch (error) {
      if (error instanceof MachineError) throw error;
      throw new MachineError(
        'ADAPTER_FAILED',
        timeout.aborted ? 'the service is too slow' : 'the service cannot be reached',
      );
    }
  };
}

/** `read {name}`, `write {name, text}` and `delete {name}` for the plain files of one folder. */
export async function fileAdapter(folder: string): Promise<Adapter> {
  await makeFolder(folder);
  return async ({ method, value }) => {
    const { name, text } = Object(value);
    if (typeof name !== 'string' || !/^\w[\w.-]{0,127}$/.test(name))
      expected('a name of letters, digits, . and -');
    const path = join(folder, name);
    const found = await lstat(path).catch(nullIfMissing);
    if (found?.isFile() === false) expected('the name of a plain file');
    if (method === 'read') return found && shortText(createReadStream(path));
    if (method === 'delete') return rm(path, { force: true }).then(() => flushFolder(folder));
    if (method !== 'write' || typeof text !== 'string')
      expected('read {name}, write {name, text} or delete {name}');
    if (!text.isWellFormed()) expected('a string without unpaired surrogates');
    if (found === null && (await readdir(folder)).length >= fileCountMax)
      throw new MachineError('ADAPTER_FAILED', `the folder has ${fileCountMax} files`);
    return writeWhole(path, text);
  };
}

/** Wraps an adapter so that a sealed context can override the `method` and fields of the value. */
export function withFixedFields(adapter: Adapter): Adapter {
  return (delivery, signal) => {
    if (delivery.context === undefined) return adapter(delivery, signal);
    const { method = delivery.method, ...fixed } = Object(delivery.context);
    return adapter({ ...delivery, method, value: { ...Object(delivery.value), ...fixed } }, signal);
  };
}

/** Appends each message as a line of JSON, and flushes it to disk before the message is acknowledged. */
export async function logAdapter(file: string): Promise<Adapter> {
  await appendFile(file, '');
  return (delivery) => appendFile(file, `${sentJson(delivery)}\n`, { flush: true });
}
