// Goal: the status, health and epoch views show which seats are ready for new rules, and warn only about
// rules that this software does not support.
// Method: feed readiness announcements into a replica's state, and inspect the views.
import { expect, test } from 'vitest';
import { readinessTexts } from '../../../../node/api-schema/readiness-text.ts';
import { epochOf } from '../../../../node/validator/api/epoch-view.ts';
import { statusOf } from '../../../../node/validator/api/status-view.ts';
import { findingsOf } from '../../../../node/validator/operator/health-checks.ts';
import { receiveReady } from '../../../../protocol/replica/readiness.ts';
import { changing } from '../../../support/ledger/changing-world.ts';
import { hiddenWorld } from '../../../support/ledger/world.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';

/** @param versions - The version that each seat is ready for, or 0 for none. */
async function seen(versions: readonly number[], world = changing(7, 3, 2), epoch = 1) {
  const node = viewNode({
    ...{ rules: world.rules, chain: world.tip, seat: 6 },
    change: (state) => {
      for (const [seat, version] of versions.entries())
        receiveReady(state, { epoch, seat, version, signature: new Uint8Array(64) });
    },
  });
  const { warnings } = statusOf(node, { software: 'test', peers: 0, addresses: [] });
  const findings = await findingsOf({ node, peers: () => [], directory: '.' });
  const finding = findings.find(({ name }) => name === 'rules');
  return {
    latest: epochOf(node).rules?.latest,
    texts: readinessTexts(epochOf(node)),
    warnings: warnings!.map(({ code }) => code),
    finding,
  };
}

test('reports nothing for another term, or for versions that are not newer', async () => {
  const nothing = { latest: 8, texts: [], warnings: [], finding: undefined };
  expect(await seen([4], hiddenWorld(7, 1, { version: 2 }))).toEqual(nothing);
  expect(await seen([1, 2])).toEqual(nothing);
});

test('does not warn about rules that this software supports', async () => {
  expect(await seen([4, 0, 4])).toMatchObject({
    texts: ['2 of 7 seats are ready for rules 4 (0, 2); 6 are needed'],
    warnings: [],
    finding: { state: 'ok', remedy: 'To agree: anwansi node rules --ready 4' },
  });
  expect((await seen(Array(6).fill(4))).texts[0]).toMatch(/enough: epoch 1 is to begin with them$/);
});

test('without epochs, the next block can switch', async () => {
  const { texts } = await seen(Array(6).fill(8), hiddenWorld(7, 1, { version: 7 }), 0);
  expect(texts[0]).toMatch(/enough: the next block is to begin with them$/);
});

test('suggests the latest released rules once a seat is ready for them', async () => {
  expect((await seen([6])).finding?.remedy).toBe('To agree: anwansi node rules --ready 6');
  expect((await seen([7])).finding?.remedy).toBe('To agree: anwansi node rules --ready 7');
  expect((await seen([8])).finding?.remedy).toBe('To agree: anwansi node rules --ready 8');
});

test('warns about unsupported rules, even if supported ones are announced too', async () => {
  expect(await seen([9, 4, 4])).toMatchObject({
    texts: [expect.stringContaining('rules 4 (1, 2)'), expect.stringContaining('rules 9 (0)')],
    warnings: ['NETWORK_RULES_AHEAD'],
    finding: {
      state: 'warning',
      cause: expect.stringContaining('1 of 7 seats is ready for rules 9'),
    },
  });
});
