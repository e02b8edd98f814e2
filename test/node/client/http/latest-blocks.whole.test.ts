// Goal: the seat commands wait through the restart of a node that is catching up, but not for an absent node.
// Method: a client whose status answers are scripted.
import { expect, test } from 'vitest';
import { awaitLatestBlocks } from '../../../../node/client/http/catch-up.ts';
import { ClientError } from '../../../../node/program/error.ts';

function waitFor(answers: string[]) {
  const status = async () => {
    const sync = answers.shift();
    if (sync === 'down')
      throw new ClientError({ code: 'CLIENT_UNREACHABLE', url: 'node', reason: 'refused' });
    return { sync, final: { timeMs: 0 }, startedAt: new Date(0).toISOString() };
  };
  return awaitLatestBlocks({ status } as never, { signal: new AbortController().signal });
}

test('a restart during the wait is tolerated', async () => {
  const answers = ['syncing', 'down', 'current'];
  await waitFor(answers);
  expect(answers).toEqual([]);
});

test('a node that never answered is an error', async () => {
  await expect(waitFor(['down', 'current'])).rejects.toMatchObject({ code: 'CLIENT_UNREACHABLE' });
});
