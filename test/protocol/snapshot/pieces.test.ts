// Goal: the pieces of a snapshot rebuild exactly what was cut, and no altered piece is accepted.
// Method: seeded maps and histories of many sizes, with flipped bits, truncation and crafted pieces.
import { expect, test } from 'vitest';
import {
  appendHashes,
  readHistoryBaseBytes,
} from '../../../node/validator/storage/chain/history.ts';
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { sha256, uint64, zeroDigest } from '../../../protocol/crypto/hash.ts';
import type { Header } from '../../../protocol/ledger/header.ts';
import { emptyFrontier, listRoot } from '../../../protocol/merkle/list.ts';
import {
  emptyMap,
  joinHalves,
  type MapNode,
  mapChanges,
  mapGet,
  mapInnerHash,
  mapPath,
  mapRoot,
  mapUpdate,
  type StateMap,
} from '../../../protocol/merkle/map.ts';
import { leafTag } from '../../../protocol/merkle/map-node.ts';
import { readHistoryBase } from '../../../protocol/snapshot/history-base.ts';
import {
  readStatePiece,
  type StateRequest,
  writeStatePiece,
} from '../../../protocol/snapshot/state-pieces.ts';
import { snapshotRequestCodec } from '../../../protocol/snapshot/wire.ts';
import { chance } from '../../simulation/random.ts';
import { openMemoryStore } from '../../support/storage/memory-store.ts';

function mapOf(count: number, valueBytesMax: number): StateMap {
  const { below } = chance(count, 'values');
  const entries = Array.from({ length: count }, (_, at) => ({
    key: utf8(`key ${at}`),
    value: new Uint8Array(below(valueBytesMax)).fill(at),
  }));
  return mapUpdate(emptyMap, entries);
}
const rootRequest = (map: StateMap): StateRequest => ({
  kind: 'state',
  block: zeroDigest,
  path: zeroDigest,
  depth: 0,
  hash: mapRoot(map),
});
const flipped = (bytes: Uint8Array, at: number) =>
  bytes.map((byte, index) => (index === at ? byte ^ (1 << (at % 8)) : byte));

test.each([
  [1, 10],
  [50, 300],
  [2_500, 20],
  [9, 400_000],
])('%i entries of up to %i bytes are rebuilt from their pieces', (count, bytes) => {
  const map = mapOf(count, bytes);
  // A lookup changes how a leaf holds its value.
  mapGet(map, utf8('key 0'));
  const rebuild = (request: StateRequest): MapNode | null => {
    if (request.hash.every((byte) => byte === 0)) return null;
    const received = snapshotRequestCodec.decode(snapshotRequestCodec.encode(request));
    expect(received).toEqual(request);
    const piece = readStatePiece(writeStatePiece(map, request)!, request)!;
    return piece.kind === 'subtree'
      ? piece.top
      : joinHalves(rebuild(piece.halves[0]), rebuild(piece.halves[1]));
  };
  const rebuilt = { top: rebuild(rootRequest(map)) };
  expect(mapRoot(rebuilt)).toEqual(mapRoot(map));
  expect(mapChanges(map, rebuilt)).toEqual([]);
});

test.each([
  [6, 12],
  [4, 400_000],
])('an altered, truncated or repeated piece of %i entries is rejected', (count, valueBytes) => {
  const map = mapOf(count, valueBytes);
  const request = rootRequest(map);
  const bytes = writeStatePiece(map, request)!;
  for (let at = 0; at < bytes.length; at++) {
    expect(readStatePiece(flipped(bytes, at), request)).toBeNull();
    expect(readStatePiece(bytes.subarray(0, at), request)).toBeNull();
  }
  expect(readStatePiece(concatBytes(bytes, bytes.subarray(1)), request)).toBeNull();
  expect(writeStatePiece(mapOf(3, 5), request)).toBeNull();
});

test('a leaf cannot be passed off as two halves', () => {
  const key = utf8('key');
  const value = utf8('value');
  const map = mapUpdate(emptyMap, [{ key, value }]);
  const left = mapInnerHash(mapPath(key), sha256(value));
  expect(mapInnerHash(left, leafTag)).toEqual(mapRoot(map));
  expect(readStatePiece(concatBytes(Uint8Array.of(1), left, leafTag), rootRequest(map))).toBeNull();
});

test('an entry with the requested hash is rejected outside the requested subtree', () => {
  const map = mapOf(1, 10);
  const bytes = writeStatePiece(map, rootRequest(map))!;
  const prefixes = Array.from({ length: 256 }, (_, prefix) => prefix);
  const accepted = prefixes.filter((prefix) => {
    const request = { ...rootRequest(map), path: zeroDigest.with(0, prefix), depth: 8 };
    return readStatePiece(bytes, request) !== null;
  });
  expect(accepted).toEqual([mapPath(utf8('key 0'))[0]]);
});

test('a key in a piece may have 1,024 bytes, but no more', () => {
  const pieceWithKey = (length: number) => {
    const map = mapUpdate(emptyMap, [{ key: new Uint8Array(length), value: utf8('value') }]);
    return readStatePiece(writeStatePiece(map, rootRequest(map))!, rootRequest(map));
  };
  expect(pieceWithKey(1_024)?.kind).toBe('subtree');
  expect(pieceWithKey(1_025)).toBeNull();
});

test.each([0, 1, 6])('a state of %i entries has no piece below the end of a branch', (count) => {
  const map = mapOf(count, 10);
  for (let prefix = 0; prefix < 256; prefix++) {
    const request = { ...rootRequest(map), path: zeroDigest.with(0, prefix), depth: 256 };
    expect(writeStatePiece(map, { ...request, hash: sha256(utf8('a subtree')) })).toBeNull();
  }
});

test('every hash of a history base is checked', async () => {
  const hashes = Array.from({ length: 35 }, (_, at) => sha256(uint64(at)));
  const store = openMemoryStore();
  await store.batch(appendHashes(emptyFrontier, hashes).changes, { durable: true });
  for (let height = 1; height <= hashes.length; height++) {
    const header = { height, historyRoot: listRoot(hashes.slice(0, height)) } as unknown as Header;
    const bytes = (await readHistoryBaseBytes(store, height))!;
    expect(readHistoryBase(bytes, header, hashes[0]!)?.frontier).toEqual(
      appendHashes(emptyFrontier, hashes.slice(0, height)).after,
    );
    expect(readHistoryBase(bytes, header, hashes[1]!)).toBeNull();
    for (let at = 0; at < bytes.length; at += 32)
      expect(readHistoryBase(flipped(bytes, at), header, hashes[0]!)).toBeNull();
  }
});
