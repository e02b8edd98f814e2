// Goal: a read has the time of its block, and fails or is marked if that block is old.
// Method: scripted responses of a node.
import { expect, test } from 'vitest';
import { freshnessOf } from '../../../../node/api-schema/freshness.ts';
import { stallMs } from '../../../../node/api-schema/schemas.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { currentRead } from '../../../../node/client/http/latest.ts';
import { digest, problem, status } from '../../../support/nodes/client-answers.ts';

const key = new Uint8Array(32);
const recentMs = 2 ** 45;

function scene(sync: string, answer: () => Response, maxAgeMs?: number) {
  const warnings: string[] = [];
  const own = { ...status, rules: 7, sync, final: { ...status.final, timeMs: recentMs } };
  const fetch = async (url: string) => (url.endsWith('status') ? Response.json(own) : answer());
  const onStale = (warning: string) => warnings.push(warning);
  return { warnings, client: createClient({ url: 'http://localhost', fetch, onStale, maxAgeMs }) };
}

test('a block is old after 20 seconds', () => {
  expect(freshnessOf(0, null, stallMs).staleWarning).toBeNull();
  expect(freshnessOf(0, null, stallMs + 1).staleWarning).toContain('20 s old');
});

test.each([
  [{ blockTimeMs: recentMs, staleWarning: null }, 'synced', null],
  [{ blockTimeMs: 1, staleWarning: null }, 'synced', / old by this computer's clock/],
  [{ blockTimeMs: recentMs, staleWarning: 'behind' }, 'synced', /behind/],
])('an account with %j from a %s node warns of %s', async (fields, sync, pattern) => {
  const { client, warnings } = scene(sync, () =>
    Response.json({
      key: digest,
      tokens: '1',
      seats: [],
      owns: [],
      bonds: [],
      entryPrice: '1',
      at: 1,
      ...fields,
    }),
  );
  const staleWarning = pattern && expect.stringMatching(pattern);
  expect(await client.account(key)).toMatchObject({
    ...fields,
    staleWarning,
  });
  expect(warnings).toEqual(pattern ? [staleWarning] : []);
});

test.each([
  [60_000, 'synced', null],
  [100_000, 'synced', /that clock is probably ahead/],
  [5_000, 'syncing', null],
  [30_000, 'syncing', /30 s old, and reports that it is not current/],
  [-60_000, 'stalled', /not current/],
])(
  'a first proof that is %i ms old, from a %s node, fails with %s',
  async (ageMs, sync, pattern) => {
    const read = Promise.resolve({ blockTimeMs: Date.now() - ageMs });
    const byDefault = currentRead(scene(sync, Response.error).client, read, {});
    if (pattern === null) expect((await byDefault).staleWarning).toBeNull();
    else await expect(byDefault).rejects.toThrow(pattern);
    const { client, warnings } = scene(sync, Response.error, Infinity);
    const { staleWarning } = await currentRead(client, read, {});
    expect(staleWarning).toEqual(pattern && expect.stringMatching(pattern));
    expect(warnings).toEqual(pattern ? [staleWarning] : []);
  },
);

test('a chain that is catching up is named instead of the clock', async () => {
  const catchUp = { behindMs: 3_600_000, remainingMs: null };
  const own = { ...(await scene('synced', Response.error).client.status()), catchUp };
  const read = Promise.resolve({ blockTimeMs: Date.now() - catchUp.behindMs });
  await expect(currentRead({ url: 'a', status: async () => own }, read, {})).rejects.toThrow(
    /old, because chain time is catching up .* --max-age/,
  );
});

test('warns if a node that is behind does not know a machine', async () => {
  const { client, warnings } = scene('syncing', () => Response.json(problem, { status: 404 }));
  await expect(client.machine(key)).rejects.toMatchObject({ code: problem.code });
  expect(warnings).toHaveLength(1);
});

test('works with a client that has only the public members', async () => {
  const { url, status } = scene('stalled', Response.error).client;
  const read = currentRead({ url, status }, Promise.resolve({ blockTimeMs: recentMs }), {});
  await expect(read).rejects.toMatchObject({ code: 'CLIENT_NODE_BEHIND' });
});
