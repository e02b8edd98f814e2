/**
 * A back end that a test may kill. It reads payments from its parent, applies each with its id until that
 * succeeds, and then reports the id. Its arguments are a node's URL, a seed, and the percentage of lies.
 */
import { wait } from '../../../node/base/async.ts';
import { createClient, openTables } from '../../../node/client/index.ts';
import { chance } from '../../simulation/random.ts';

const [url, seed, lying] = process.argv.slice(2) as [string, string, string];
const random = chance(Number(seed), 'lies');
const refusals = ['TRANSACTION_TOKENS', 'TABLE_OTHER_PROGRAM', 'TABLE_BUSY', 'TABLE_NOT_WRITER'];

function problem(status: number, code: string): Response {
  const body = {
    type: 'about:blank',
    status,
    code,
    title: code,
    detail: code,
    remedy: '',
    retryable: false,
  };
  return Response.json(body, { status, headers: { 'content-type': 'application/problem+json' } });
}

/** The node forwards transactions that it claims to refuse, and denies orders that it has. */
async function ask(address: string, init?: RequestInit): Promise<Response> {
  const lies = random.percent(Number(lying));
  if (lies && address.includes('/orders/')) return problem(404, 'API_TABLE_UNKNOWN');
  const response = await fetch(address, init);
  if (!lies || init?.method !== 'POST') return response;
  await response.body?.cancel();
  return problem(422, refusals[random.below(refusals.length)]!);
}

const opening = openTables({ node: createClient({ url, fetch: ask }) });
opening.catch(() => process.exit(1));
process.on('disconnect', () => process.exit());
process.on('message', async ({ id, firstSentMs }: { id: string; firstSentMs: number }) => {
  const messages = [{ key: 'rich', message: { to: id, cents: 1 } }];
  for (let tries = 0; tries < 200; tries++) {
    const error = await (await opening).apply('bank', { id, firstSentMs, messages }).then(
      () => null,
      (thrown) => thrown,
    );
    process.send!({ id, error: error && { code: error.code, mayBeApplied: error.mayBeApplied } });
    if (error === null) return;
    await wait(500);
  }
});
