// Goal: an address record can be found from any node, can be changed only by its key, contains no code,
// and expires permanently.
// Method: in-memory directories on a seeded graph, with a fake clock; then real hosts.
import { expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { addressOfKey } from '../../../../node/client/accounts/addresses.ts';
import {
  addressCheckCountMax,
  addressDirectory,
} from '../../../../node/validator/network/peers/directory.ts';
import {
  type AddressRecord,
  addressMessage,
  recordLifeMsMax,
  resourceAddress,
  type SignedAddress,
  signedAddressCodec,
} from '../../../../protocol/account/address-record.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { reachEveryLine, specLines } from '../../../support/spec/lines.ts';
import { eventually } from '../interfaces/network.ts';
import { addressOf, bare, networkId, ours, quiet } from './hosts.ts';

const others = specLines('network').filter((line) => !/^W7[6-9]$/.test(line));
reachEveryLine('network', Object.fromEntries(others.map((line) => [line, 'other files'])));

const [owner, thief] = [nativeKeys(sha256(utf8('owner'))), nativeKeys(sha256(utf8('thief')))];
const startMs = 1_700_000_000_000;
const address = addressOfKey(owner.publicKey);
const named = (text: string, name = 'service') => ({
  resource: { key: owner.publicKey, metadata: [{ name, text }] },
});

function signed(more: Partial<AddressRecord> = {}, by = owner, network = networkId): SignedAddress {
  const { seenMs = startMs } = more;
  const record = {
    ...{ resource: { key: owner.publicKey, metadata: [] }, places: ['/ip4/127.0.0.1/tcp/1'] },
    ...{ replicas: [], seenMs, expiresMs: seenMs + 60_000, ...more },
  };
  return { record, signature: by.sign(addressMessage(network, record)) };
}

/**
 * Each node dials a few others. If `instead` returns a function for a node, that function answers for
 * it.
 */
function world(
  count: number,
  dialled: number,
  instead: (at: number) => (() => Uint8Array) | null = () => null,
  options: { countMax?: number; verify?: () => boolean } = {},
) {
  const seen = { nowMs: startMs, requests: 0 };
  const links = Array.from({ length: count }, () => new Set<string>());
  for (let at = 0; at < count; at++)
    for (let turn = 0; turn < dialled; turn++) {
      const other =
        (at + 1 + (Buffer.from(sha256(utf8(`${at} ${turn}`))).readUInt32BE() % (count - 1))) %
        count;
      links[at]!.add(`${other}`);
      links[other]!.add(`${at}`);
    }
  const nodes: ReturnType<typeof addressDirectory>[] = links.map((peers, at) =>
    addressDirectory(
      {
        self: `${at}`,
        peers: () => [...peers],
        request: async (peer, _protocol, body) => {
          seen.requests += 1;
          return instead(Number(peer))?.() ?? nodes[Number(peer)]!.answer(body, `${at}`);
        },
      },
      networkId,
      { now: () => seen.nowMs, ...options },
    ),
  );
  return { nodes, seen };
}

test('finds each record in a few requests among 256 nodes, a quarter of them outdated', async () => {
  const refuse = (): never => {
    throw new Error('no such protocol');
  };
  const { nodes, seen } = world(256, 16, (at) => (at % 4 === 3 ? refuse : null), {
    verify: () => true,
  });
  const trials = 30;
  for (let at = 0; at < trials; at++) {
    const one = signed(named(`${at}`));
    const wanted = resourceAddress(one.record.resource);
    expect(await nodes[4 * at]!.publish(one)).toBe(8);
    expect(await nodes[253 - 4 * at]!.find(wanted)).toEqual(one);
  }
  expect(seen.requests / (2 * trials)).toBeLessThan(32);
  expect(await nodes[0]!.find(address)).toBeNull();
});

test('an address depends on every key byte and on the metadata, but not on metadata order', () => {
  const all = [...owner.publicKey.keys()].map((at) =>
    addressOfKey(owner.publicKey.with(at, owner.publicKey[at]! ^ 1)),
  );
  const metadata: Record<string, string>[] = [{}, { a: '' }, { a: 'b' }, { ab: '' }, { a: 'c' }];
  all.push(...metadata.map((one) => addressOfKey(owner.publicKey, one)));
  expect(new Set(all.map(hex)).size).toBe(37);
  expect(addressOfKey(owner.publicKey, { a: '1', b: '2' })).toEqual(
    addressOfKey(owner.publicKey, { b: '2', a: '1' }),
  );
});

test('rejects records that contain code, have invalid times or are not signed by their key', async () => {
  for (const code of [() => 1, Uint8Array.of(0, 97, 115, 109), { $capability: 0 }])
    expect(() => addressOfKey(owner.publicKey, { run: code as never })).toThrow('plain text');
  const [node] = world(2, 1).nodes;
  for (const [one, why] of [
    [signed(named('\0asm')), 'plain text'],
    [signed(named('1', '$run')), 'names'],
    [signed({ places: ['javascript:alert(1)'] }), 'a place'],
    [signed({ expiresMs: startMs + recordLifeMsMax + 1 }), 'a day'],
    [signed({ seenMs: startMs + 60_001 }), 'in the future'],
    [signed({}, thief), 'signature is not valid'],
    [signed({}, owner, sha256(utf8('elsewhere'))), 'signature is not valid'],
    [{ ...signed(), record: signed({ replicas: [address] }).record }, 'signature is not valid'],
  ] as const)
    expect(await node!.publish(one)).toContain(why);
  expect(await node!.publish(signed())).toBe(1);
});

test('ignores forged, unrelated and malformed answers from peers', async () => {
  const [forged, other] = [signed({}, thief), signed(named('other'))];
  const find = (bytes: Uint8Array) => world(2, 1, () => () => bytes).nodes[0]!.find(address);
  for (const one of [forged, other]) expect(await find(signedAddressCodec.encode(one))).toBeNull();
  expect(await find(utf8('nonsense'))).toBeNull();
  expect(await find(signedAddressCodec.encode(signed()))).toEqual(signed());
});

test('the latest record wins, blocks earlier ones even after it expires, and is later dropped', async () => {
  const { nodes, seen } = world(4, 3);
  const lasting = signed({ expiresMs: startMs + recordLifeMsMax });
  const brief = signed({ seenMs: startMs + 1, places: [], replicas: [address] });
  await nodes[0]!.publish(lasting);
  await nodes[1]!.publish(brief);
  seen.nowMs += 120_000;
  expect(await nodes[2]!.publish(lasting)).toBe('a later record exists');
  expect(await nodes[0]!.find(address)).toEqual(brief);
  seen.nowMs += recordLifeMsMax;
  expect(await nodes[0]!.find(address)).toBeNull();
  expect(await nodes[2]!.publish(lasting)).toContain('a day old');
});

test('a flood of records causes a bounded number of checks and stored records', async () => {
  const flood = Array.from({ length: 40 }, (_, at) => signed(named(`${at}`)));
  const options = { countMax: 5, verify: () => true };
  const [pair, alone] = [world(2, 1, undefined, options), world(1, 0, undefined, options)];
  const confirmed = [];
  for (const one of flood) {
    confirmed.push(await pair.nodes[0]!.publish(one));
    await alone.nodes[0]!.publish(one);
  }
  expect(confirmed.slice(0, addressCheckCountMax)).not.toContain(0);
  expect(confirmed.filter((count) => count === 0).length).toBeGreaterThan(0);
  const kept = flood.map(({ record }) => alone.nodes[0]!.find(resourceAddress(record.resource)));
  expect((await Promise.all(kept)).filter(Boolean)).toHaveLength(5);
});

test('real hosts relay a record, even with a peer that lacks the protocol', async () => {
  const [a, hub, b] = [await ours('a'), await ours('middle'), await ours('b')];
  for (const one of [a, hub, b]) await one.start(quiet);
  for (const one of [a, b]) await one.dial(hub.addresses()[0]!);
  const old = await bare();
  await old.dial(addressOf(a));
  await eventually('all are connected', () => a.peers().length + b.peers().length === 3);
  const one = signed({ seenMs: Date.now() });
  expect(await a.directory.publish(one)).toBe(1);
  expect(await b.directory.find(address)).toEqual(one);
  expect(a.peers()).toContain(`${old.peerId}`);
});
