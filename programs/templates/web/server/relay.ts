/** The back end: submits signed requests, and pays their fees. It cannot change or repeat a request. */
import { readFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { json } from 'node:stream/consumers';
import { portableKeys } from 'anwansi';
import { createClient, devAccount, openTable, parseRequest } from 'anwansi/client';
import { defineData, defineTable } from 'anwansi/table';
import { readNetwork, variable } from './network.ts';

const requestBytesMax = 4_096;
/** This caps your fees, but one visitor can use it up. Before you go public, also limit each user. */
const requestsPerMinuteMax = 600;

/** `$submit` relays any signed operation. It needs your real definition only if that has hints. */
const definition = defineTable(defineData({ rows: {} }), {});

type RelayTable = { $submit(request: unknown, options: { timeoutMs: number }): Promise<unknown> };

export function openRelayTable(): Promise<RelayTable> {
  const { url, table, trust } = readNetwork();
  const read = (name: string) => readFileSync(variable(name), 'utf8').trim();
  const isDev = trust === 'dev';
  const keys = isDev ? devAccount(0) : portableKeys(Buffer.from(read('RELAY_KEY_FILE'), 'hex'));
  const token = !isDev && process.env.ANWANSI_TOKEN_FILE ? read('ANWANSI_TOKEN_FILE') : undefined;
  return openTable(definition, { node: createClient({ url, token }), table, trust, keys });
}

export function createRelay(table: RelayTable): RequestListener {
  let usage = { minute: 0, count: 0 };

  async function relay(request: IncomingMessage): Promise<[status: number, text: string]> {
    if (request.method !== 'POST') return [405, 'expected POST'];
    const isSmall = Number(request.headers['content-length']) <= requestBytesMax;
    if (!isSmall) return [413, `expected a Content-Length of at most ${requestBytesMax}`];
    const signed = await json(request)
      .then(parseRequest)
      .catch(() => null);
    if (signed === null) return [400, 'expected a signed request'];
    const minute = Math.floor(Date.now() / 60_000);
    usage = { minute, count: usage.minute === minute ? usage.count + 1 : 1 };
    if (usage.count > requestsPerMinuteMax) return [429, 'too many requests'];
    // The page verifies the outcome itself, so it needs no more than this.
    await table.$submit(signed, { timeoutMs: 30_000 });
    return [200, 'submitted'];
  }

  return async (request, response) => {
    const [status, text] = await relay(request).catch((error: unknown) => {
      console.error(`the relay could not submit a request: ${error}`);
      return [503, 'try again'] as const;
    });
    response.writeHead(status, { 'content-type': 'text/plain' }).end(text);
  };
}
