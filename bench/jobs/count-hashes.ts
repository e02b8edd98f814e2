/** Loaded before a process (`--import`): writes at its end how many bytes it hashed and fetched. */
import crypto from 'node:crypto';
import { subscribe } from 'node:diagnostics_channel';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';

const counts = { hashed: 0, fetched: 0 };
const { hash } = crypto;
crypto.hash = ((name: string, data: Uint8Array, encoding: 'hex') => {
  counts.hashed += data.length;
  return hash(name, data, encoding);
}) as typeof hash;
syncBuiltinESMExports();
// Only the client of stores uses node:http to ask.
subscribe('http.client.response.finish', (message) => {
  const { headers } = (message as { response: IncomingMessage }).response;
  counts.fetched += Number(headers['content-length'] ?? 0);
});
const folder = new URL(import.meta.url).searchParams.get('into')!;
process.on('exit', () => writeFileSync(join(folder, `${process.pid}`), JSON.stringify(counts)));
