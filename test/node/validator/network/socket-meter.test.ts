// Goal: the meter sees the bytes that each layer of libp2p holds, and nothing holds more than it sees.
// Method: a hostile peer on loopback fills one layer at a time. These tests fail if an update of libp2p
// renames a private member that the meter reads.
import type { Stream } from '@libp2p/interface';
import { expect, test } from 'vitest';
import { negotiationBytesMax } from '../../../../node/validator/network/limits.ts';
import { createAsker, responseFrame } from '../../../../node/validator/network/requests.ts';
import { until } from '../../../support/until.ts';
import { attacker, layersOf, mebibyte, type Victim, victim, yamuxHeader } from './budget-rig.ts';
import { names, soon } from './hosts.ts';

function held({ budgets }: Victim): number {
  budgets.review(new Map());
  return budgets.usage().heldBytes;
}
/** More than a quiet connection holds. */
const slackBytes = 20_000;

test('an unfinished Noise packet counts', async () => {
  const node = await victim();
  const peer = await attacker(node);
  expect(held(node)).toBeLessThan(slackBytes);
  peer.socket.write(Buffer.concat([Uint8Array.of(0xff, 0xff), Buffer.alloc(60_000)]));
  await until('it counts', () => held(node) >= 60_000);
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
  await node.host.handle('/keep', (stream: Stream) =>
    stream.addEventListener('message', ({ data }) => void pieces.push(data.subarray())),
  );
  const peer = await attacker(node);
  const { id } = await peer.connection.newStream('/keep');
  const frames = [yamuxHeader(0, 0, Number(id), 1), Uint8Array.of(7)];
  const padding = [yamuxHeader(0, 0, 2 ** 31, 10_000), Buffer.alloc(10_000)];
  for (let count = 0; count < 400; count++)
    peer.secured.send(Buffer.concat([...frames, ...padding]));
  await until(
    'all have arrived',
    () => pieces.reduce((sum, { length }) => sum + length, 0) === 400,
  );
  expect(held(node)).toBeGreaterThan(400 * 200);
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
  const open = (id: number, bytes: number) =>
    peer.secured.send(Buffer.concat([yamuxHeader(0, 1, id, bytes), Buffer.alloc(bytes, 0xff)]));
  const ids = () => node.host.getConnections()[0]!.streams.map(({ id }) => id);
  open(1_001, negotiationBytesMax);
  open(1_003, 10);
  await until('the second is open', () => ids().includes('1003'));
  expect(ids()).not.toContain('1001');
});
