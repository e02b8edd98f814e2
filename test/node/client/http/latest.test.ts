// Goal: a read has the time of its block, and a warning if the block is old or the node is not current.
// Method: scripted responses of a node.
import { expect, test } from 'vitest';
import { freshnessOf } from '../../../../node/api-schema/freshness.ts';
import { stallMs } from '../../../../node/api-schema/schemas.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { latestOf } from '../../../../node/client/http/latest.ts';
import { digest, problem, status } from '../../../support/nodes/client-answers.ts';

const key = new Uint8Array(32);
const recentMs = 2 ** 45;

function scene(sync: string, answer: () => Response) {
  const warnings: string[] = [];
  const own = { ...status, sync, final: { ...status.final, timeMs: recentMs } };
  const fetch = async (url: string) => (url.endsWith('status') ? Response.json(own) : answer());
  const onStale = (warning: string) => warnings.push(warning);
  return { warnings, client: createClient({ url: 'http://localhost', fetch, onStale }) };
}

test('a block is old after 20 seconds', () => {
  expect(freshnessOf(0, null, stallMs).staleWarning).toBeNull();
  expect(freshnessOf(0, null, stallMs + 1).staleWarning).toContain('20 s old');
});

test.each([
  [{ blockTimeMs: recentMs, staleWarning: null }, 'synced', null],
  [{ blockTimeMs: 1, staleWarning: null }, 'synced', / old$/],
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
  [recentMs, 'synced', 0],
  [1, 'synced', 1],
  [recentMs, 'syncing', 1],
])('a proof of time %i from a %s node gives %i warnings', async (blockTimeMs, sync, count) => {
  const { client, warnings } = scene(sync, Response.error);
  const read = await latestOf(client).proved(Promise.resolve({ blockTimeMs }));
  expect([read.blockTimeMs, warnings.length]).toEqual([blockTimeMs, count]);
});

test('warns if a node that is behind does not know a machine', async () => {
  const { client, warnings } = scene('syncing', () => Response.json(problem, { status: 404 }));
  await expect(client.machine(key)).rejects.toMatchObject({ code: problem.code });
  expect(warnings).toHaveLength(1);
});

test('works with a client that has only the public members', async () => {
  const own = { status: scene('syncing', Response.error).client.status };
  const read = await latestOf(own).proved(Promise.resolve({ blockTimeMs: recentMs }));
  expect(read.staleWarning).toContain('not current');
});
