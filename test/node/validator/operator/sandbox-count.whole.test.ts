// Goal: `sandboxes.count` decides how many sandboxes a node and a command use, and a bad value is refused.
// Method: an observer with a server that notes the node's executor, and the same values for both readers.
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { sandboxCount } from '../../../../node/cli/connection/sandbox.ts';
import { settleConfig } from '../../../../node/validator/operator/config.ts';
import { startObserver } from '../../../support/nodes/observer.ts';

test.each([
  ['', availableParallelism()],
  ['[sandboxes]\ncount = 1', 1],
  ['[sandboxes]\ncount = 97', 97],
])('a node with the settings %j has that many places', async (lines, count) => {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-sandboxes-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let width: number | undefined;
  const { node } = await startObserver(directory, lines, undefined, async ({ executor }) => {
    width = executor.width?.();
    return { name: 'probe', address: '', stop: async () => {} };
  });
  await node.stop();
  expect(width).toBe(count);
});

test('a command and a node accept the same values of the variable', async () => {
  const ofNode = async (environment: Record<string, string>) => {
    const sources = { flags: {}, environment, file: '/nonexistent/config.toml', fileGiven: false };
    return (await settleConfig(sources)).config.sandboxes.count ?? availableParallelism();
  };
  for (const [text, count] of Object.entries({ '': availableParallelism(), '3\r': 3 })) {
    const environment = { ANWANSI_SANDBOXES_COUNT: text };
    expect([sandboxCount({ environment }), await ofNode(environment)]).toEqual([count, count]);
  }
  for (const text of ['0', '-1', '1.5', '1025', 'all']) {
    const environment = { ANWANSI_SANDBOXES_COUNT: text };
    expect(() => sandboxCount({ environment })).toThrow('a whole number from 1 to 1024');
    await expect(ofNode(environment)).rejects.toMatchObject({ code: 'CONFIG_VALUE' });
  }
});
