// Goal: a node accepts a manifest only if its header is final, and is one that the chain continues from.
// Method: build manifests on a ledger whose seats changed once, and break one condition at a time.
// The seats sign every forgery, so that only the check under test can reject it.
import { describe, expect, test } from 'vitest';
import {
  type Certificate,
  type Subject,
  voteMessage,
} from '../../../protocol/consensus/message.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { isClosed } from '../../../protocol/ledger/epochs/epoch-change.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import {
  checkManifest,
  isOnChain,
  type SnapshotManifest,
  snapshotManifestCodec,
} from '../../../protocol/snapshot/manifest.ts';
import { acts, changing, nextEpoch, order, rekey } from '../../support/ledger/changing-world.ts';
import { sealedBlockAt, sealHeader } from '../../support/ledger/sealed-blocks.ts';
import { fakeWorld } from '../../support/ledger/world.ts';

const world = changing();
order(world, acts(world, 1, rekey(world, 1, 8)));
nextEpoch(world, 4_000);
nextEpoch(world, 4_000);
while (!isClosed(world.tip)) world.block([], { stepMs: 4_000 });
const { header, map } = world.tip;
const earlier = world.chains.at(-2)!;
const trust = checkpointOf(world.genesis, devPolicy);
const another = hash('dev', 'another');

function certify(final: Header, changes: Partial<Subject> = {}): Certificate {
  const { epoch, view } = final;
  const subject: Subject = { kind: 'final', epoch, view, block: headerHash(final), ...changes };
  const seats = [0, 1, 2];
  const signatures = seats.map((seat) =>
    world
      .holder(world.seatsAt(header.height)[seat]!)
      .sign(voteMessage(world.rules.network, subject, seat)),
  );
  return { ...subject, seats, signatures };
}

/** A block that only helps to finalize its parent. Its height is not checked, and selects the seats. */
function above(parent: Header, changes: Partial<Header> = {}): SealedBlock {
  const child = { ...header, parent: headerHash(parent), view: parent.view + 1 };
  return sealHeader(world, { ...child, ...changes });
}

const first = above(header);
const second = above(first.header);

function manifestWith(...overrun: SealedBlock[]): SnapshotManifest {
  const certificate = certify(overrun.at(-1)?.header ?? header);
  return { header, overrun, certificate, handovers: world.handovers(header.height) };
}

function check(manifest: SnapshotManifest, given: Trust = trust, nowMs = header.timeMs) {
  return checkManifest(snapshotManifestCodec.encode(manifest), world.rules, given, nowMs);
}

const plain = manifestWith();
const extended = manifestWith(first, second);

test.each([plain, manifestWith(first), extended])(
  'accepts a manifest with %# blocks above its header',
  (manifest) => {
    expect(check(manifest)).toMatchObject({
      ...manifest,
      bytes: snapshotManifestCodec.encode(manifest),
      sets: [{ seats: world.genesis.seats }, { seats: world.seatsAt(header.height) }],
      signers: { joined: 1, left: 1 },
    });
  },
);

test('rejects bytes that are not a manifest', () => {
  const bytes = snapshotManifestCodec.encode(plain).subarray(0, -1);
  expect(checkManifest(bytes, world.rules, trust, undefined)).toContain('cannot be decoded');
});

describe('rejects a certificate', () => {
  const { certificate } = plain;

  test.each<[string, Certificate]>([
    ['of Notar votes', certify(header, { kind: 'notar' })],
    ['for another epoch', certify(header, { epoch: header.epoch + 1 })],
    ['for another view', certify(header, { view: header.view + 1 })],
    ['for another block', certify(header, { block: another })],
    ['with more seats than signatures', { ...certificate, seats: [0, 1, 2, 3] }],
  ])('%s', (_, forged) => {
    expect(check({ ...plain, certificate: forged })).toBe('its certificate is not for its header');
  });

  test('that is not signed by a quorum', () => {
    const { signatures } = certificate;
    for (const forged of [
      { ...certificate, seats: [0, 1, 1], signatures: signatures.with(2, signatures[1]!) },
      { ...certificate, signatures: signatures.toReversed() },
    ])
      expect(check({ ...plain, certificate: forged })).toContain('signatures that finalize');
  });
});

test('rejects signers that the trust file does not lead to', () => {
  const stranger = checkpointOf(fakeWorld(4).genesis, devPolicy);
  expect(check(plain, stranger)).toContain('your trust file is for network');
  expect(check({ ...plain, handovers: [] })).toContain('different validator set');
  expect(check(plain, trust, header.timeMs - 3_600_000)).toContain('in the future');
});

test.each<[string, SnapshotManifest]>([
  ['in reverse order', manifestWith(second, first)],
  ['with a gap', manifestWith(first, above(second.header))],
  ['of another epoch', manifestWith(above(header, { epoch: header.epoch + 1 }))],
  ['with an item that the header does not have', manifestWith({ ...first, items: [another] })],
  ["without the leader's signature", manifestWith({ ...first, signature: second.signature })],
])('rejects blocks above the header %s', (_, manifest) => {
  expect(check(manifest)).toBe('the blocks above its header are invalid');
});

test.each<[string, SnapshotManifest]>([
  ['a forged state', { ...extended, header: { ...header, stateRoot: another } }],
  ['a missing block above it', manifestWith(second)],
])('rejects a header that is not an ancestor of the certified block: %s', (_, manifest) => {
  expect(check(manifest)).toBe('its header is not an ancestor of the certified block');
});

test('rejects the genesis header, although it is an ancestor', () => {
  const overrun = [sealedBlockAt(world, 1)];
  const manifest = { overrun, certificate: world.certificate(1), handovers: [] };
  expect(check({ ...manifest, header: world.chains[0]!.header })).toContain('not an ancestor');
});

test("the chain continues from an epoch's last block, but not from the blocks above it", () => {
  expect(isOnChain(header, false, map)).toBe(true);
  expect(isOnChain(header, true, map)).toBe(true);
  expect(isOnChain({ ...header, height: header.height + 1 }, false, map)).toBe(false);
});

test('only the last block of an epoch can have blocks above it', () => {
  for (const chain of [earlier, fakeWorld(4).tip]) {
    expect(isOnChain(chain.header, false, chain.map)).toBe(true);
    expect(isOnChain(chain.header, true, chain.map)).toBe(false);
  }
});
