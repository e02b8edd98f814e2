// Goal: anonymous requests for witnesses cannot take the places of those with a token.
// Method: the routes of tables on a state with one head, and uploads that stall until the test cuts them.
import { expect, test } from 'vitest';
import { cborType } from '../../../../node/api-schema/schemas.ts';
import { guardedApp } from '../../../../node/validator/api/app.ts';
import type { ApiDeps } from '../../../../node/validator/api/dependencies.ts';
import { tableRoutes } from '../../../../node/validator/api/tables.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { emptySize } from '../../../../protocol/ledger/legacy/tables.ts';
import { tableHeadCodec, tableKeys } from '../../../../protocol/ledger/tables/store.ts';
import { emptyMap, mapUpdate } from '../../../../protocol/merkle/map.ts';
import { ask } from '../../../support/nodes/api.ts';

const table = new Uint8Array(32);
const head = tableHeadCodec.encode({
  owner: table,
  name: 'bank',
  lossExponent: 9,
  adversary: 'max',
  program: null,
  writers: null,
  createdHeight: 1,
  version: 0,
  ...emptySize,
  deposit: 0n,
  transitions: 0,
  isDeleted: false,
});
const final = { map: mapUpdate(emptyMap, [{ key: tableKeys.head(table), value: head }]) };
const parts = { node: { state: () => ({ final }) } } as unknown as ApiDeps;
const token = 'the-token-of-the-operator';

test('each kind of caller has its own 128 places, and gets them back', async () => {
  const options = { token, openToRead: true, allowedHosts: [] };
  const app = guardedApp(options, () => {}, tableRoutes(parts));
  const cuts: (() => Promise<Response>)[] = [];
  /** Resolves once the route has begun to read the body, or else with the status of its refusal. */
  const upload = (caller: object): Promise<'reading' | number> => {
    const { promise, resolve } = Promise.withResolvers<'reading' | number>();
    const pull = (stream: ReadableStreamDefaultController): void => {
      cuts.push(() => {
        stream.error(new Error('cut'));
        return response;
      });
      resolve('reading');
    };
    const response = ask(app, `/v1/tables/${hex(table)}/versions/0/witness`, {
      method: 'POST',
      headers: { 'content-type': cborType, ...caller },
      body: new ReadableStream({ pull }, { highWaterMark: 0 }),
      duplex: 'half',
    } as RequestInit);
    void response.then(({ status }) => resolve(status));
    return promise;
  };
  const cutAll = () => Promise.all(cuts.splice(0).map((cut) => cut()));
  for (const caller of [{}, { authorization: `Bearer ${token}` }]) {
    for (let taken = 0; taken < 128; taken++) expect(await upload(caller)).toBe('reading');
    expect(await upload(caller)).toBe(429);
  }
  await cutAll();
  expect(await upload({})).toBe('reading');
  await cutAll();
});
