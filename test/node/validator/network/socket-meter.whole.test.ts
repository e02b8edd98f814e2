// Goal: the meter sees the bytes that each layer of libp2p holds, and nothing holds more than it sees.
// Method: a hostile peer on loopback fills one layer at a time. These tests fail if an update of libp2p
// renames a private member that the meter reads.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Stream } from '@libp2p/interface';
import { expect, test } from 'vitest';
import {
  gossipFrameBytesMax,
  smallStreamBytesMax,
} from '../../../../node/validator/network/limits.ts';
import {
  createAsker,
  responseFrame,
} from '../../../../node/validator/network/requests/requests.ts';
import { until } from '../../../support/until.ts';
import { attacker, layersOf, mebibyte, type Victim, victim, yamuxHeader } from './budget-rig.ts';
import { names, soon } from './hosts.ts';

function held({ budgets }: Victim): number {
  budgets.review(new Map());
  return budgets.usage().heldBytes;
}
/** More than a quiet connection holds. */
const slackBytes = 200_000;

test('an unfinished Noise packet counts', async () => {
  const node = await victim();
  const peer = await attacker(node);
  await until('identify has ended', () => node.host.getConnections()[0]!.streams.length === 2);
  const before = held(node);
  peer.socket.write(Buffer.concat([Uint8Array.of(0xff, 0xff), Buffer.alloc(60_000)]));
  await until('it counts', () => held(node) >= before + 60_000);
});

test('unsent bytes count in the socket, in the layers above it, and in a stream', async () => {
  const node = await victim();
  const peer = await attacker(node);
  const [connection] = node.host.getConnections();
  const stream = await connection!.newStream(names.protocol('sync'));
  const { secured, socket } = layersOf(connection!);
  peer.socket.pause();
  // Corking keeps the bytes from the system's buffers, whose size differs between computers.
  socket.cork();
  for (const [count, layer] of [secured, secured, stream].entries()) {
    layer.send(Buffer.alloc(mebibyte));
    await until('it counts', () => held(node) >= (count + 1) * mebibyte);
  }
  expect(held(node)).toBeLessThan(3 * mebibyte + slackBytes);
});

test('a byte that arrives alone counts as a piece, and does not keep its packet in memory', async () => {
  const node = await victim();
  const pieces: Uint8Array[] = [];
  const keep = (stream: Stream): void =>
    stream.addEventListener('message', ({ data }) => void pieces.push(data.subarray()));
  await node.host.handle(names.protocol('blob'), keep, { force: true });
  const peer = await attacker(node);
  const { id } = await peer.connection.newStream(names.protocol('blob'));
  const frames = [yamuxHeader(0, 0, Number(id), 1), Uint8Array.of(7)];
  const padding = [yamuxHeader(0, 0, 2 ** 31, 2_000), Buffer.alloc(2_000)];
  for (let count = 0; count < 1_000; count++)
    peer.secured.send(Buffer.concat([...frames, ...padding]));
  await until(
    'all have arrived',
    () => pieces.reduce((sum, { length }) => sum + length, 0) === 1_000,
  );
  expect(held(node)).toBeGreaterThan(1_000 * 256);
  expect(pieces.reduce((sum, { buffer }) => sum + buffer.byteLength, 0)).toBeLessThan(100_000);
});

test('a response that was requested does not count, during or after its transfer', async () => {
  const node = await victim();
  const frame = responseFrame(0, new Uint8Array(4 * mebibyte));
  let answering: Stream | undefined;
  const peer = await attacker(node, (host) =>
    host.handle(names.protocol('places'), (stream) => {
      answering = stream;
      stream.addEventListener('message', () => void stream.send(frame.subarray(0, -1)), {
        once: true,
      });
    }),
  );
  const asker = createAsker(node.host, names);
  const answer = asker.ask(peer.id, 'places', new Uint8Array(1), soon(150_000));
  const { socket } = layersOf(node.host.getConnections()[0]!);
  await until(
    'nearly all has arrived',
    () => socket.bytesRead > frame.length && !answering?.writeBufferLength,
  );
  // A Yamux frame counts until it is complete.
  await until('it does not count', () => held(node) < mebibyte / 2);
  answering!.send(frame.subarray(-1));
  expect(await answer).toHaveLength(4 * mebibyte);
  expect(held(node)).toBeLessThan(slackBytes);
  asker.stop();
});

test('a stream that never names its protocol is reset at the limit', async () => {
  const node = await victim();
  const peer = await attacker(node);
  // The library answers a repeated header forever, so only the meter ends the stream.
  const header = '\x13/multistream/1.0.0\n';
  const open = (id: number, bytes: number) =>
    peer.secured.send(Buffer.concat([yamuxHeader(0, 1, id, bytes), Buffer.alloc(bytes, header)]));
  const ids = () => node.host.getConnections()[0]!.streams.map(({ id }) => id);
  open(1_001, smallStreamBytesMax.inbound);
  open(1_003, 10);
  await until('the second is open', () => ids().includes('1003'));
  expect(ids()).not.toContain('1001');
});

test('open streams count, even without data', async () => {
  const node = await victim();
  const peer = await attacker(node);
  for (let at = 0; at < 100; at++) peer.secured.send(yamuxHeader(1, 1, 1_001 + 2 * at, 0));
  await until('they count', () => held(node) > 2_000_000);
});

test('ping echoes a short message, and is reset instead of queuing a long one', async () => {
  const peer = await attacker(await victim());
  const stream = await peer.connection.newStream(`/${names.ping}/ping/1.0.0`);
  stream.send(new Uint8Array(32));
  await once(stream, 'message');
  stream.pause();
  stream.send(new Uint8Array(smallStreamBytesMax.inbound));
  await until('it is reset', () => stream.status === 'reset');
});

test('an unfinished gossip frame counts, also on a replaced stream, and only two streams are read', async () => {
  const node = await victim();
  const peer = await attacker(node);
  const whole = Buffer.concat([
    Uint8Array.of(0x80, 0x80, 0x80, 1),
    Buffer.alloc(gossipFrameBytesMax, 0xff),
  ]);
  const open = () => peer.connection.newStream('/meshsub/1.1.0');
  for (const count of [1, 2]) {
    const stream = await open();
    for (const bytes of [whole, whole.subarray(0, -1)]) stream.send(bytes);
    await until('it is sent', () => stream.writeBufferLength === 0);
    // The answer to this follows all earlier data.
    await (await peer.connection.newStream(names.protocol('sync'))).close();
    expect(held(node)).toBeGreaterThan(count * gossipFrameBytesMax);
    expect(held(node)).toBeLessThan(count * gossipFrameBytesMax + mebibyte);
  }
  const third = await open().catch(() => null);
  await until('the third is reset', () => third?.status !== 'open');
});

test('a long frame reaches its reader in portions, whole and in order, and then ends the stream', async () => {
  const node = await victim();
  const read = Promise.withResolvers<Uint8Array[]>();
  const readAll = async (stream: Stream): Promise<void> => {
    const pieces: Uint8Array[] = [];
    for await (const piece of stream) pieces.push(piece.subarray());
    read.resolve(pieces);
  };
  await node.host.handle(names.protocol('blob'), readAll, { force: true });
  const peer = await attacker(node);
  const { id } = await peer.connection.newStream(names.protocol('blob'));
  const bytes = randomBytes(100_000);
  const end = yamuxHeader(1, 4, Number(id), 0);
  peer.secured.send(Buffer.concat([yamuxHeader(0, 0, Number(id), bytes.length), bytes, end]));
  const pieces = await read.promise;
  expect(Buffer.concat(pieces).equals(bytes)).toBe(true);
  expect(Math.max(...pieces.map(({ length }) => length))).toBe(16 * 1024);
});
