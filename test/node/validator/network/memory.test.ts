// Goal: the network of one process validates messages, and fails requests as the real one does.
// Method: three members with recording handlers.
import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { memoryNetworks } from '../../../../node/validator/network/memory.ts';
import { accept, reject } from '../../../../protocol/errors.ts';

test('delivers accepted messages to the other started members, and types its errors', async () => {
  const [a, b, idle] = memoryNetworks(3);
  const heard: unknown[] = [];
  for (const member of [a!, b!])
    await member.start({
      judge: (_, bytes) => (bytes[0] === 1 ? accept : reject('GOSSIP_MALFORMED')),
      heard: (_, bytes, from) => heard.push([member.self, bytes[0], from]),
      answer: async (_, body) => {
        if (body[0] === 0) throw new Error('no');
        return body[0] === 1 ? body : new Promise(() => {});
      },
    });
  for (const byte of [0, 1]) a!.publish('jobs', Uint8Array.of(byte));
  await immediate();
  expect(heard).toEqual([[b!.self, 1, a!.self]]);

  const ask = (byte: number, { peer = b!.self, bytesMax = 1, ms = 60_000 } = {}) =>
    a!
      .request(peer, 'sync', Uint8Array.of(byte), AbortSignal.timeout(ms), bytesMax)
      .catch(({ code }) => code);
  const pending = ask(2);
  expect(await ask(1)).toEqual(Uint8Array.of(1));
  expect(await ask(0)).toBe('NETWORK_REFUSED');
  expect(await ask(1, { bytesMax: 0 })).toBe('NETWORK_TOO_LARGE');
  expect(await ask(1, { peer: idle!.self })).toBe('NETWORK_PEER_UNKNOWN');
  expect(await ask(2, { ms: 1 })).toBe('NETWORK_TIMEOUT');
  await a!.stop();
  expect(await pending).toBe('NETWORK_STOPPED');
});
