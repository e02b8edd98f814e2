// Goal: all writes of one event loop turn are sent as one message, complete and in order, and window
// updates (grants) are never lost.
// Method: property tests on a fake connection that records its writes, with an unwrapped connection as
// the control. Every test over libp2p shows that this also works on real connections.
import type { ConnectionEncrypter, MessageStream, StreamMuxerFactory } from '@libp2p/interface';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { batchBytesMax, heldCreditBytesMax } from '../../../../node/validator/network/limits.ts';
import { batching, thrifty } from '../../../../node/validator/network/patches/packets.ts';

type Fake = MessageStream & { readonly sent: Uint8Array[]; onSend: () => void };

/** A connection that records each write separately. */
function fake(): Fake {
  const sent: Uint8Array[] = [];
  const one = {
    status: 'open',
    writableNeedsDrain: false,
    decoder: { lengthDecoder: () => 0 },
    sent,
    onSend: () => undefined,
    send: (data: Uint8Array) => {
      if (one.status !== 'open') throw new Error('closed');
      sent.push(data.slice());
      one.onSend();
      return true;
    },
    close: async () => {
      one.status = 'closed';
    },
  };
  return one as unknown as Fake;
}

/** An encrypted connection as wrapped by `batching`, and the raw connection below it. */
async function batched(): Promise<{ readonly raw: Fake; readonly upper: Fake }> {
  const [raw, upper] = [fake(), fake()];
  const secure = async () => ({ connection: upper, remotePeer: null as never });
  const encrypter = { protocol: '/fake', secureInbound: secure, secureOutbound: secure };
  const made = batching(() => encrypter as ConnectionEncrypter)({});
  await made.secureOutbound(raw);
  return { raw, upper };
}

const joined = (all: readonly Uint8Array[]): string => Buffer.concat(all).toString('hex');

test('the writes of one event loop turn are sent as one message, complete and in order', async () => {
  const pieces = fc.array(fc.uint8Array({ minLength: 1, maxLength: 40 }), {
    minLength: 1,
    maxLength: 60,
  });
  await fc.assert(
    fc.asyncProperty(fc.array(pieces, { maxLength: 4 }), async (turns) => {
      const { upper } = await batched();
      for (const all of turns) {
        const before = upper.sent.length;
        for (const piece of all) upper.send(piece);
        expect(upper.sent.length, 'nothing before the turn is over').toBe(before);
        await immediate();
        expect(upper.sent.length, 'then one').toBe(before + 1);
      }
      expect(joined(upper.sent)).toBe(joined(turns.flat()));
    }),
    { numRuns: 40 },
  );
  const bare = fake();
  for (let i = 0; i < 9; i++) bare.send(new Uint8Array(3));
  expect(bare.sent.length, 'the twin sends each by itself').toBe(9);
});

test('a full batch is sent at once, closing flushes the rest, and an aborted stream gets nothing', async () => {
  const { raw, upper } = await batched();
  upper.send(new Uint8Array(batchBytesMax));
  expect(upper.sent.length).toBe(1);
  upper.send(new Uint8Array(5));
  await raw.close();
  expect(upper.sent.map(({ length }) => length)).toEqual([batchBytesMax, 5]);
  upper.send(new Uint8Array(6));
  upper.status = 'aborted';
  await immediate();
  expect(upper.sent.length, 'lost, as on any wire').toBe(2);
  expect(() => upper.send(new Uint8Array(1)), 'and now it says so').toThrow('closed');
});

test('data written during a flush is sent with the next flush', async () => {
  const [a, b] = [(await batched()).upper, (await batched()).upper];
  // Flushing b triggers a write to a, which has already been flushed.
  b.onSend = () => {
    b.onSend = () => undefined;
    a.send(Uint8Array.of(2));
  };
  a.send(Uint8Array.of(1));
  b.send(Uint8Array.of(9));
  await immediate();
  await immediate();
  a.send(Uint8Array.of(3));
  await immediate();
  expect(joined(a.sent)).toBe('010203');
});

/** A window update for a stream. With flags, it opens, accepts or ends the stream. */
function update(stream: number, bytes: number, flags = 0): Uint8Array {
  const frame = new Uint8Array(12);
  const view = new DataView(frame.buffer);
  view.setUint8(1, 1);
  view.setUint16(2, flags);
  view.setUint32(4, stream);
  view.setUint32(8, bytes);
  return frame;
}

function thriftyConnection(): Fake {
  const connection = fake();
  const factory = { createStreamMuxer: () => null } as unknown as StreamMuxerFactory;
  thrifty(() => factory)({}).createStreamMuxer(connection);
  return connection;
}

test('small window updates are held back up to a limit, and never lost', () => {
  const grants = fc.array(
    fc.record({
      stream: fc.integer({ min: 1, max: 3 }),
      bytes: fc.integer({ min: 1, max: 90_000 }),
    }),
    { maxLength: 200 },
  );
  fc.assert(
    fc.property(grants, (all) => {
      const connection = thriftyConnection();
      const owed = new Map<number, number>();
      for (const { stream, bytes } of all) {
        const before = connection.sent.length;
        connection.send(update(stream, bytes));
        owed.set(stream, (owed.get(stream) ?? 0) + bytes);
        for (const frame of connection.sent.slice(before)) {
          const view = new DataView(frame.buffer, frame.byteOffset);
          const told = view.getUint32(4);
          owed.set(told, owed.get(told)! - view.getUint32(8));
        }
        for (const left of owed.values()) {
          expect(left).toBeGreaterThanOrEqual(0);
          expect(left).toBeLessThan(heldCreditBytesMax);
        }
      }
    }),
  );
  const [connection, twin] = [thriftyConnection(), fake()];
  for (let i = 0; i < 128; i++)
    for (const one of [connection, twin]) one.send(update(1, heldCreditBytesMax / 64));
  expect([connection.sent.length, twin.sent.length]).toEqual([2, 128]);
});

test('frames other than plain window updates pass through unchanged', () => {
  const connection = thriftyConnection();
  const data = new Uint8Array(12); // A data frame that has only its 12-byte header.
  const ping = Uint8Array.of(0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7);
  const frames = [update(1, 5, 1), update(1, 0, 8), data, ping, new Uint8Array(40).fill(1)];
  for (const frame of frames) connection.send(frame);
  expect(connection.sent).toEqual(frames);
});
