// Goal: a node keeps the proofs of the seats of later epochs, even if an epoch's last block had no votes
// of its own, and whether the node was online or caught up later.
// Method: a bare ledger whose closing blocks become final either through later blocks or directly. Nodes
// with real disks do the same in test/integration/operating/epochs.whole.test.ts.
import { expect, test } from 'vitest';
import {
  handoverChanges,
  readHandovers,
} from '../../../../node/validator/storage/chain/handovers.ts';
import { observeMarks } from '../../../../protocol/assert.ts';
import { type Certificate, voteMessage } from '../../../../protocol/consensus/message.ts';
import { isClosed, rulesOnParent } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import { stateKeys } from '../../../../protocol/ledger/state.ts';
import { draftBlock } from '../../../../protocol/ledger/transition.ts';
import { issueStateProof } from '../../../../protocol/receipt/state/proof.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import {
  acts,
  changing,
  epochOf,
  join,
  keyOf,
  nextEpoch,
  order,
} from '../../../support/ledger/changing-world.ts';
import type { LedgerWorld } from '../../../support/ledger/world.ts';
import { auditOf, piecesOf } from '../../../support/receipt/state-proof-scene.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

/** A block after the end of an epoch, and the votes that make both blocks final. */
function overrunOf(world: LedgerWorld, height: number) {
  const chain = world.chains[height]!;
  const rules = rulesOnParent(chain, chain.header.epoch, world.rules)!;
  const view = chain.header.view + 1;
  const seal = { ...world.seal(rules, view), timeMs: chain.header.timeMs + 1_000 };
  const { header } = draftBlock(chain, seal, [], rules);
  const subject = { kind: 'final', epoch: header.epoch, view, block: headerHash(header) } as const;
  const { seats } = world.certificate(height);
  const signatures = seats.map((seat) =>
    world.holder(rules.seats[seat]!).sign(voteMessage(rules.network, subject, seat)),
  );
  const certificate: Certificate = { ...subject, seats, signatures };
  const block: SealedBlock = { header, signature: new Uint8Array(64), items: [] };
  return { certificate, overrun: [block] };
}

test('every change of seats is stored, however the end of the epoch became final', async () => {
  const world = changing(5);
  const reached = new Set<string>();
  observeMarks((line) => reached.add(line));
  const store = openMemoryStore();
  let kept = 0;
  for (let change = 0; change < 6; change++) {
    const leave = { kind: 'leave', key: keyOf(world, change) } as const;
    order(world, acts(world, 7 + change, join(world, 7 + change)), acts(world, change, leave));
    nextEpoch(world);
    if (change % 2 === 1) nextEpoch(world);
    for (; kept < world.chains.length; kept++) {
      const chain = world.chains[kept]!;
      if (kept === 0) continue;
      const isOver = isClosed(chain) && chain.header.epoch % 2 === 0;
      const votes = isOver
        ? overrunOf(world, kept)
        : { certificate: world.certificate(kept), overrun: [] };
      await store.batch(handoverChanges({ chain, ...votes }), { durable: false });
    }
    const handovers = await readHandovers(store, world.tip.header.epoch);
    const proof = issueStateProof({ ...piecesOf(world, stateKeys.epoch()), handovers });
    const { verdict, findings } = auditOf(world, proof);
    expect(findings.filter(({ status }) => status !== 'ok')).toEqual([]);
    expect(verdict).toBe('verified');
  }
  observeMarks(null);
  expect(reached).toContain('B19');
  expect((await readHandovers(store, epochOf(world))).length).toBeGreaterThan(4);
  // If one handover is missing, the proof cannot be verified.
  const [, ...rest] = await readHandovers(store, epochOf(world));
  const cut = issueStateProof({ ...piecesOf(world, stateKeys.epoch()), handovers: rest });
  expect(auditOf(world, cut).code).toBe('AUDIT_HANDOVER');
});
