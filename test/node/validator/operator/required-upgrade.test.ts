// Goal: once rules 8 are released, a node of rules 1 to 6 is ready for them by itself, and one of rules 7 only with
// its operator's agreement.
// Method: follow the file of a stand-in node, and record the version that the node is given.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { followReadiness } from '../../../../node/validator/operator/rules-readiness.ts';
import { devWorld } from '../../../support/ledger/world.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';

/** The version that a node is ready for after it has read its file once. */
async function readiness(version: number, released: number, file?: string): Promise<number | null> {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-ready-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ready = join(directory, 'ready-rules');
  if (file !== undefined) writeFileSync(ready, file);
  const { rules, tip } = devWorld(4, version);
  const node = viewNode({ rules, chain: tip, seat: 0 });
  let given: number | null = null;
  // Each poll ends by looking at the readiness of the other seats.
  const polled = Promise.withResolvers<void>();
  const followed = {
    ...node,
    readyFor: (version: number | null) => {
      given = version;
    },
    state: () => {
      polled.resolve();
      return node.state();
    },
  };
  const log = { info: () => undefined, warn: () => undefined };
  onTestFinished(followReadiness(followed, { ready } as never, log as never, released));
  await polled.promise;
  return given;
}

test.each([1, 2, 6])(
  'rules %i upgrade to released rules 8, whatever the file says',
  async (version) => {
    expect(await readiness(version, 8)).toBe(8);
    expect(await readiness(version, 8, '7\n')).toBe(8);
    expect(await readiness(version, 7)).toBeNull();
  },
);

test('rules 7 wait for the operator', async () => {
  expect(await readiness(7, 8)).toBeNull();
  expect(await readiness(7, 8, '8\n')).toBe(8);
});
