/** What a machine can be given of the outside: one web service, one folder, one log. */
import { createReadStream } from 'node:fs';
import { appendFile, lstat, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { concatBytes } from '../../protocol/brand.ts';
import { textBytesMax, textOf } from '../../protocol/machine/value.ts';
import { makeFolder } from '../folders.ts';
import { type Adapter, MachineError } from '../program/machine.ts';
import { isMissing } from '../system-error.ts';
import { writeWhole } from './files.ts';

/** Later messages wait while a request does. */
const requestMsMax = 10_000;
/** With 16 KiB each, a folder stays below 160 MiB. */
const fileCountMax = 10_000;

function expected(what: string): never {
  throw new MachineError('MESSAGE_INVALID', `expected ${what}`);
}

async function shortText(chunks: AsyncIterable<Uint8Array> | []): Promise<string> {
  let bytes: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    bytes = concatBytes(bytes, chunk);
    if (bytes.length > textBytesMax)
      throw new MachineError('ADAPTER_FAILED', `the answer has more than ${textBytesMax} bytes`);
  }
  return textOf(bytes);
}

/** `get {path}` and `post {path, body}` below one URL. Redirects are answered, not followed. */
export function httpAdapter({ origin, pathname }: URL): Adapter {
  const base = origin + pathname.replace(/\/?$/, '/');
  return async ({ id, method, value }, signal) => {
    const { path, body = null } = Object(value);
    if ((method !== 'get' && method !== 'post') || typeof path !== 'string')
      expected('get {path} or post {path, body}');
    const url = URL.parse(path, base);
    // Some servers read these as separators or dots, and would then leave the base.
    if (
      !url?.href.startsWith(base) ||
      /%(2[5ef]|5c)|;/i.test(url.href.slice(base.length).split('?')[0]!)
    )
      expected('a path below the URL of the adapter');
    const posted = {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json', 'idempotency-key': `"${id}"` },
    };
    const late = AbortSignal.timeout(requestMsMax);
    try {
      const response = await fetch(url, {
        ...(method === 'post' ? posted : {}),
        redirect: 'manual',
        signal: AbortSignal.any([signal, late]),
      });
      return { status: response.status, body: await shortText(response.body ?? []) };
    } catch (error) {
      if (error instanceof MachineError) throw error;
      throw new MachineError(
        'ADAPTER_FAILED',
        late.aborted ? 'the service is too slow' : 'the service cannot be reached',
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
    const found = await lstat(path).catch((error: unknown) =>
      isMissing(error) ? null : Promise.reject(error),
    );
    if (found?.isFile() === false) expected('the name of a plain file');
    if (method === 'read') return found && shortText(createReadStream(path));
    if (method === 'delete') return rm(path, { force: true });
    if (method !== 'write' || typeof text !== 'string')
      expected('read {name}, write {name, text} or delete {name}');
    if (found === null && (await readdir(folder)).length >= fileCountMax)
      throw new MachineError('ADAPTER_FAILED', `the folder has ${fileCountMax} files`);
    return writeWhole(path, text);
  };
}

/** Appends each message as a line of JSON, which is on disk before the message is taken. */
export async function logAdapter(file: string): Promise<Adapter> {
  await appendFile(file, '');
  return (delivery) => appendFile(file, `${JSON.stringify(delivery)}\n`, { flush: true });
}
