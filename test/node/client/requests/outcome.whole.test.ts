// Goal: `outcome` says that a request has expired only if that is certain, and deadlines ignore the clock.
// Method: a ledger that advances block by block, behind a node that serves real proofs of any height. A
// deposit to the marker's row stands for the request.

import { afterEach, expect, test, vi } from 'vitest';
import { createClient } from '../../../../node/client/http/http.ts';
import { createPasskey } from '../../../../node/client/requests/passkeys.ts';
import {
  markerKeptMs,
  markerKeyOf,
  requestLifetimeMsMax,
  type SignedRequest,
} from '../../../../node/client/requests/request.ts';
import { openRequests } from '../../../../node/client/requests/requests.ts';
import { createSigner } from '../../../../node/client/requests/signers.ts';
import { hex, unhex } from '../../../../protocol/bytes.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableKeys, tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import { devWorld } from '../../../support/ledger/world.ts';
import { proofOf } from '../../../support/receipt/state-proof-scene.ts';
import { installAuthenticator } from '../../../support/tables/authenticator.ts';
import { inFormat2 } from '../../../support/tables/tags.ts';
import { witnessFor } from '../../../support/tables/trie-model.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const signer = await createSigner();

afterEach(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

async function scene(separator: string | null = '/') {
  const { keys, genesis } = devWorld(4);
  const parameters = { ...genesis.parameters, stepMaxMs: markerKeptMs };
  const world = new TableWorld(4, 1, { parameters }, keys);
  const address = world.create({ separator });
  const tip = () => world.chains.length - 1;
  /** The heights from which the node answers, and what happens before each read of a marker. */
  const served = { row: tip, state: tip, onMarker: (): void => {} };
  const stateAt = (key: Uint8Array, height: number) =>
    stateProofCodec.encode(proofOf(world, key, { height }));
  const answer = ({ pathname, searchParams }: URL): Uint8Array | null => {
    const [, , route, name] = pathname.split('/');
    if (route === 'genesis') return genesisCodec.encode(world.genesis);
    if (route === 'state') return stateAt(unhex(name!)!, served.state());
    if (route !== 'tables') return null;
    const key = searchParams.get('key')!;
    if (key !== '-') served.onMarker();
    const height = served.row();
    const { root } = tableStore(new StateCursor(world.chains[height]!.map)).head(address).get()!;
    const witness = witnessFor(world.host.tries.get(root)!, [key]);
    return issueTableProof(stateAt(tableKeys.head(address), height), {
      kind: 'trieRow',
      key,
      witness,
    });
  };
  const fetch = async (url: string, { headers }: RequestInit) => {
    const bytes = answer(new URL(url));
    const type = { 'content-type': new Headers(headers).get('accept')!.split(',')[0]! };
    return new Response(bytes && Uint8Array.from(bytes), {
      status: bytes ? 200 : 404,
      headers: type,
    });
  };
  const node = createClient({ url: 'http://localhost', fetch });
  const table = await openRequests({ node, trust: 'dev', table: hex(address) });
  const start = (request: SignedRequest): void => {
    const scope = { table: table.address, createdMs: inFormat2(world.head(address)).createdMs };
    const line = [markerKeyOf(scope, request), { kind: 'deposit', cents: 1 }];
    expect(world.step([1, world.order(address, [line])])).toEqual([null]);
    expect(world.orders(address).group().get()).not.toBeNull();
  };
  /** Lets `change` happen after the first read of the marker has been judged. */
  const thenLater = (change: () => void): void => {
    let reads = 0;
    served.onMarker = () => void (++reads === 2 && change());
  };
  const pass = (stepMs: number): void => void world.block([], { stepMs });
  const sign = (lifetimeMs = 1_000) => table.sign(signer, 'ama', {}, { lifetimeMs });
  return { world, address, table, node, served, tip, start, thenLater, pass, sign };
}

test('a request expires after its deadline, and not at it', async () => {
  const { world, table, thenLater, pass, sign } = await scene();
  const request = await sign();
  pass(1_000);
  thenLater(() => pass(100));
  expect(await table.outcome(request)).toMatchObject({ status: 'expired', version: 0 });
  expect(world.tip.header.timeMs).toBe(request.message.signed.deadlineMs + 100);
});

test('waits for a group that began at the deadline, but not for one that began after it', async () => {
  const { world, address, table, start, thenLater, pass, sign } = await scene();
  const early = await sign(999);
  const request = await sign();
  start(request);
  pass(100);
  expect(await table.outcome(early)).toMatchObject({ status: 'expired' });
  thenLater(() => world.settle(address));
  expect(await table.outcome(request)).toMatchObject({ status: 'done', version: 1 });
});

test.each(['an old row', 'an old state without the group'])(
  'a node cannot prove an expiry with %s',
  async (trick) => {
    const { world, address, table, served, tip, start, thenLater, pass, sign } = await scene();
    const request = await sign();
    const before = tip();
    start(request);
    pass(100);
    const running = tip();
    world.settle(address);
    served.row = () => running;
    if (trick !== 'an old row') served.state = () => before;
    thenLater(() => Object.assign(served, { row: tip }));
    expect(await table.outcome(request)).toMatchObject({ status: 'done' });
  },
);

test('the absence of a marker proves nothing once the marker may have been removed', async () => {
  const { table, pass, sign } = await scene();
  const request = await sign();
  pass(1_000);
  pass(markerKeptMs);
  expect(await table.outcome(request)).toMatchObject({ status: 'expired' });
  pass(100);
  expect(await table.outcome(request)).toMatchObject({ status: 'unknown', cause: 'too-old' });
});

test('a table that was created again says nothing about earlier requests', async () => {
  const { world, address, table, thenLater, sign } = await scene();
  installAuthenticator();
  const signers = [signer, await createSigner('p256'), await createPasskey({ userName: 'ama' })];
  const signAll = () =>
    Promise.all(signers.map((one) => table.sign(one, 'ama', {}, { lifetimeMs: 500 })));
  const earlier = await signAll();
  thenLater(() => {
    world.step([0, { kind: 'delete', table: address }]);
    world.create({ separator: '/' });
  });
  for (const request of [await sign(), ...earlier])
    expect(await table.outcome(request)).toMatchObject({ status: 'unknown', cause: 'other-table' });
  const later = await signAll();
  world.step();
  for (const request of later)
    expect(await table.outcome(request)).toMatchObject({ status: 'expired' });
});

test('waiting ends with a timeout or a signal', async () => {
  const { table, served, sign } = await scene();
  const request = await sign();
  const timedOut = { status: 'unknown', cause: 'timeout' };
  expect(await table.outcome(request, { timeoutMs: 1 })).toMatchObject(timedOut);
  const stop = new AbortController();
  served.onMarker = () => stop.abort('closed');
  await expect(table.outcome(request, { signal: stop.signal })).rejects.toBe('closed');
});

test('waits for a node that is down', async () => {
  const { table, served, pass, sign } = await scene();
  const request = await sign();
  pass(2_000);
  let failures = 3;
  served.onMarker = () => {
    if (failures-- > 0) throw new TypeError('fetch failed');
  };
  expect(await table.outcome(request)).toMatchObject({ status: 'expired' });
});

test('a deadline follows the chain, and a clock that is far behind is reported', async () => {
  const { world, table, sign } = await scene();
  const { timeMs } = world.tip.header;
  const clock = vi.spyOn(Date, 'now');
  for (const aheadMs of [-4 * 60_000, 48 * 3_600_000]) {
    clock.mockReturnValue(timeMs + aheadMs);
    const { message } = await table.sign(signer, 'ama', {});
    expect(message.signed.deadlineMs).toBe(timeMs + 5 * 60_000);
  }
  await sign(requestLifetimeMsMax);
  for (const lifetimeMs of [requestLifetimeMsMax + 1, 0, Number.NaN])
    await expect(sign(lifetimeMs)).rejects.toMatchObject({ code: 'USAGE' });
  clock.mockReturnValue(timeMs - 3_600_000);
  await expect(sign()).rejects.toMatchObject({ code: 'AUDIT_FUTURE' });
});

test('a table needs the separator `/`, its full name and a trust file', async () => {
  for (const separator of [null, ':'])
    await expect(scene(separator)).rejects.toMatchObject({ code: 'TABLE_NO_SEPARATOR' });
  const { world, node, table } = await scene();
  const options = { node, trust: 'dev', table: `${hex(world.address(0))}/bank` };
  expect((await openRequests(options)).address).toBe(table.address);
  for (const wrong of [{ table: 'bank' }, { trust: undefined as never }])
    await expect(openRequests({ ...options, ...wrong })).rejects.toMatchObject({ code: 'USAGE' });
});
