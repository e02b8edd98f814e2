/** Kills a write to a table at a fixed point, so that it leaves its ticket on disk. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { until } from '../until.ts';
import type { CommandLine } from './command-line.ts';
import { online, words } from './recording.ts';

/**
 * Runs the command through a proxy, and kills it when it sends its transaction. Waits until that
 * transaction is applied.
 * @param line - A `table apply` or a `table call`, followed by the table's name.
 */
export async function interruptWrite(
  { start, run }: CommandLine,
  api: string,
  line: string,
): Promise<void> {
  const version = async (): Promise<number> =>
    (await run(online(`table status ${words(line)[2]}`), api)).version;
  const before = await version();
  const proxy = createServer(async (request, response) => {
    const { method = 'GET', url } = request;
    const body = method === 'GET' ? null : new Uint8Array(await buffer(request));
    const isTransaction = method === 'POST' && url === '/v1/transactions';
    if (isTransaction) command.child.kill('SIGKILL');
    const headers = {
      'content-type': request.headers['content-type'] ?? '',
      accept: request.headers.accept ?? '',
    };
    const answer = await fetch(`${api}${url}`, { method, headers, body });
    response.writeHead(answer.status, { 'content-type': answer.headers.get('content-type') ?? '' });
    response.end(await answer.bytes());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const { port } = proxy.address() as AddressInfo;
  const command = start([...words(line), '--api', `http://127.0.0.1:${port}`]);
  const { exitCode, out } = await command.ended;
  if (exitCode !== null) throw new Error(`${line} was not interrupted: ${out}`);
  await until(line, async () => (await version()) > before);
  proxy.close().closeAllConnections();
}
