/** The commands `data put` and `data get`: files on a node, by content id. */

import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { formatCid } from '../../../protocol/merkle/blob.ts';
import { type Cid, parseCid } from '../../../protocol/merkle/cid.ts';
import { blobBytesMax } from '../../../protocol/params.ts';
import { isMissing, systemReason } from '../../base/system-error.ts';
import type { Client } from '../../client/http/http.ts';
import { transportOf } from '../../client/http/transport.ts';
import { askNode, nodeOptions } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { streamToTarget } from '../frame/files.ts';
import { checkTarget } from '../frame/write-files.ts';

export const dataPut = defineCommand({
  name: 'data put',
  summary: 'Store a file on a node and print its content id.',
  examples: [['anwansi data put book.txt', 'The same file has the same id on every node.']],
  arguments: { file: { kind: 'source', describe: 'The file, of at most 1 GiB.' } },
  options: nodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const bytes = await checkFile(values.file);
      const upload = (): Promise<Cid> => {
        const source = createReadStream(values.file, { highWaterMark: 1024 * 1024 });
        const sent = client.putBlob(counted(source, bytes, context), { signal, keep: true });
        return sent.finally(() => source.destroy());
      };
      const cid = formatCid(await transportOf(client).again(upload, { signal }));
      output.result({ cid, bytes }, cid);
    }),
});

/** Returns the length of a file that can be uploaded. @throws CliError */
async function checkFile(file: string): Promise<number> {
  const found = await stat(file).catch((cause: unknown) => {
    const message = `${file} cannot be read: ${systemReason(cause)}`;
    throw isMissing(cause) ? refused('DATA_NOT_FOUND', message, 'notFound') : cause;
  });
  if (!found.isFile()) throw refused('DATA_NOT_FOUND', `${file} is not a file`, 'notFound');
  if (found.size > blobBytesMax)
    throw refused(
      'DATA_TOO_LONG',
      `${file} has ${found.size} bytes; the limit for a blob is ${blobBytesMax}`,
    );
  return found.size;
}

function refused(code: string, message: string, exit: 'notFound' | 'usage' = 'usage'): CliError {
  const hint =
    code === 'DATA_TOO_LONG'
      ? 'Split the file, or use `run --input`, which splits large inputs automatically.'
      : 'Check the path, which is relative to the current directory.';
  return new CliError({ code, message, hint, exitCode: exitCodes[exit] });
}

/** Progress is printed each time this fraction of the file has been sent. */
const progressStep = 0.1;
/** Minimum size of a file for which progress is printed. */
const progressBytesMin = 64 * 1024 * 1024;

async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  total: number,
  { output }: Context,
): AsyncGenerator<Uint8Array, void, undefined> {
  let sent = 0;
  let reported = 0;
  for await (const piece of pieces) {
    yield piece;
    sent += piece.length;
    if (total < progressBytesMin || sent < reported + progressStep * total) continue;
    reported = sent;
    output.detail(`${Math.floor((100 * sent) / total)} % of ${total} bytes sent`);
  }
}

export const dataGet = defineCommand({
  name: 'data get',
  summary: 'Download a blob from a node into a file, verified by its content id.',
  examples: [
    [
      'anwansi data get bafkrei… --out book.txt',
      'Nothing is written if the content does not match.',
    ],
  ],
  arguments: { cid: { kind: 'text', describe: 'Content id, as `data put` prints it.' } },
  options: {
    ...nodeOptions,
    out: { kind: 'target', placeholder: 'FILE', describe: 'Output file (required).' },
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { out } = values;
      const cid = parseCid(values.cid);
      if (cid === null)
        throw usageError(
          `${values.cid} is not a content id`,
          'Give what `anwansi data put` printed.',
        );
      if (out === undefined) throw usageError('no output file was given', 'Add --out FILE.');
      await checkTarget(out);
      const bytes = await getFile(client, cid, out, context);
      context.output.result({ cid: values.cid, bytes, file: out }, `blob ${out}`);
    }),
});

/** Downloads a blob to a temporary file, and renames the file once the blob is verified. */
async function getFile(client: Client, cid: Cid, out: string, context: Context): Promise<number> {
  const { signal } = context;
  let bytes = 0;
  const counted = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const piece of client.getBlob(cid, { signal })) {
      bytes += piece.length;
      yield piece;
    }
  };
  await streamToTarget(out, context, (file) => pipeline(counted, file, { signal }));
  return bytes;
}

export const blobCommands = [dataPut, dataGet];
