/** A TCP proxy that acts as the slow uplink of a server. All its connections share the rate. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

const tickMs = 20;

/**
 * The queue has no limit, like the buffers of a socket and a modem. The line advances in ticks, so a busy
 * computer only makes it slower.
 */
export async function slowLine(address: string, bytesPerMs: number) {
  const port = Number(/tcp\/(\d+)/.exec(address)![1]);
  const queue: { readonly to: Socket; bytes: Buffer }[] = [];
  const sockets: Socket[] = [];
  const line = { address, bytesPerMs, sentBytes: 0 };
  const server = createServer({ noDelay: true }, (client) => {
    const inner = connect({ port, host: '127.0.0.1', noDelay: true });
    for (const socket of [client, inner]) {
      sockets.push(socket);
      socket.on('error', () => undefined).on('close', () => [client.destroy(), inner.destroy()]);
    }
    client.on('data', (bytes) => setTimeout(() => inner.write(bytes), tickMs));
    inner.on('data', (bytes: Buffer) => queue.push({ to: client, bytes }));
  }).listen(0, '127.0.0.1');
  const timer = setInterval(() => {
    for (let left = line.bytesPerMs * tickMs; left > 0 && queue.length > 0; ) {
      const first = queue[0]!;
      const part = first.bytes.subarray(0, left);
      first.to.write(part);
      first.bytes = first.bytes.subarray(left);
      if (first.bytes.length === 0) queue.shift();
      left -= part.length;
      line.sentBytes += part.length;
    }
  }, tickMs);
  onTestFinished(() => {
    clearInterval(timer);
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server, 'listening');
  line.address = address.replace(/tcp\/\d+/, `tcp/${(server.address() as AddressInfo).port}`);
  return line;
}
