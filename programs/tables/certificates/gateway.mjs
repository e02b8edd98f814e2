/** Relays signed requests to the table, and pays their fees. It cannot change or repeat a request. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { portableKeys } from 'anwansi';
import { createClient, openTables, parseRequest } from 'anwansi/client';

const requestBytesMax = 4096;

const read = (file) => readFileSync(file, 'utf8').trim();
const config = JSON.parse(read('wallet/config.json'));
const tables = await openTables({
  node: createClient({ url: config.node }),
  keys: portableKeys(Buffer.from(read('gateway.key'), 'hex')),
  trust: read('wallet/trust.json'),
});
const writer = tables.writer(config.table, { timeoutMs: 30_000 });

async function relay(request) {
  if (request.method !== 'POST') return [405, 'expected POST'];
  const isSmall = Number(request.headers['content-length']) <= requestBytesMax;
  if (!isSmall) return [413, `expected a Content-Length of at most ${requestBytesMax}`];
  // An unsigned message would speak for the gateway's own account, so parseRequest rejects it.
  const signed = await json(request)
    .then(parseRequest)
    .catch(() => null);
  if (signed === null) return [400, 'expected a signed request'];
  // Before you go public, decide here who may make you pay.
  const outcome = await writer.send(signed);
  // Only `request` shows that the program has checked the signature.
  return outcome.request ? [200, 'relayed'] : [400, outcome.refusal ?? 'not a signed operation'];
}

const server = createServer(async (request, response) => {
  const [status, text] = await relay(request).catch((error) => [503, error.message]);
  const headers = { 'content-type': 'text/plain', 'access-control-allow-origin': '*' };
  response.writeHead(status, headers).end(text);
}).listen(process.env.PORT ?? 8081, '127.0.0.1', () => console.log('listening'));
process.once('SIGTERM', () => server.close(() => writer.close()));
