/** A proxy that delivers a client's transaction or job, but holds back the answer. */
import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** `held` resolves once the node has taken a submission. The client learns that when `release` resolves. */
export async function holdSubmission(api: string, release: Promise<unknown>) {
  const { promise: held, resolve } = Promise.withResolvers<void>();
  const proxy = createServer((request, response) => {
    const { method, url = '', headers } = request;
    const options = { method, headers: { ...headers, host: new URL(api).host } };
    const upstream = forward(`${api}${url}`, options, async (answer) => {
      if (method === 'POST' && /^\/v1\/(transactions|jobs)(\?|$)/.test(url)) {
        resolve();
        await release;
      }
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
    });
    request.pipe(upstream.on('error', () => response.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => proxy.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, held };
}
