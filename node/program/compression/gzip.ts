/** Decodes gzip. */
import { ClientError } from '../error.ts';
import { type Pieces, pieceBytes, throughZlib } from './zlib.ts';

/** Input bytes per write to the web API, which holds all output of a write in memory. */
const webStepBytes = 16 * 1024;

export function isGzip(head: Uint8Array): boolean {
  return head[0] === 0x1f && head[1] === 0x8b;
}

export function gunzip(pieces: Pieces, path: string): Pieces {
  const zlib = globalThis.process?.getBuiltinModule?.('node:zlib');
  if (zlib === undefined) return webGunzip(pieces, path);
  return throughZlib(zlib.createGunzip({ chunkSize: pieceBytes }), pieces);
}

/** The web API rejects multi-member gzip files, such as those that bgzip and `cat` produce. */
async function* webGunzip(pieces: Pieces, path: string): Pieces {
  const source = new ReadableStream({
    pull: async (controller) => {
      const next = await pieces.next();
      if (next.done === true) return controller.close();
      for (let at = 0; at < next.value.length; at += webStepBytes)
        controller.enqueue(next.value.subarray(at, at + webStepBytes));
    },
  });
  const reader = source.pipeThrough<Uint8Array>(new DecompressionStream('gzip')).getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } catch (cause) {
    // The web API has no error codes.
    if (!/junk|after the end|past the end/i.test(`${cause}`)) throw cause;
    const reason =
      'a web page cannot read gzip with several members or with padding: decompress the file first';
    throw new ClientError({ code: 'INPUT_UNREADABLE', path, reason }, { cause });
  } finally {
    await reader.cancel().catch(() => undefined);
  }
}
