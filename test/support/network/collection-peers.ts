/** Real peers and temporary folders that are cleaned up when the test ends. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import {
  type Collection,
  duplexPair,
  type LocalPeer,
  type PeerOptions,
} from '../../../node/extras/collections/index.ts';
import { openNodePeer } from '../../../node/extras/collections/node.ts';
import { swept } from '../../../node/extras/collections/sweep.ts';
import { takeEntries, toSealedEntries } from '../../../protocol/collections/collection.ts';
import { byName } from '../../../protocol/collections/entry.ts';
import type { EntryRefusal } from '../../../protocol/collections/error.ts';
import { namesAfter } from '../../../protocol/collections/quota.ts';
import { entriesOf } from '../../../protocol/collections/regions.ts';
import type { HeldEntry, SealedEntries } from '../../../protocol/collections/seal.ts';

export function testFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-peers-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function testPeer(options: PeerOptions = {}): LocalPeer {
  const peer = openNodePeer(options);
  onTestFinished(peer.close);
  return peer;
}

/** Connects two peers, and returns a function that disconnects them. */
export function link(a: LocalPeer, b: LocalPeer): () => Promise<unknown> {
  const connections = duplexPair().map((end, at) => [a, b][at]!.connect(end));
  return () => Promise.all(connections.map(({ close, closed }) => [close(), closed][1]));
}

export async function converged(...all: readonly Pick<Collection, 'status'>[]): Promise<void> {
  const roots = async (): Promise<number> =>
    new Set(await Promise.all(all.map(async (one) => (await one.status()).root))).size;
  await expect.poll(roots, { timeout: 50_000, interval: 10 }).toBe(1);
}

/** Connects two peers until their copies of a collection have converged, then disconnects them. */
export async function meet(
  [a, b]: readonly LocalPeer[],
  ...collections: readonly Pick<Collection, 'status'>[]
): Promise<void> {
  const part = link(a!, b!);
  await converged(...collections);
  await part();
}

/** All entries that a peer has for a collection, sorted by name. */
export function heldBy({ replicator }: Collection): Promise<HeldEntry[]> {
  return replicator.transact(function* ({ draft }) {
    return (yield* entriesOf(draft, yield* namesAfter(draft, '', Infinity))).sort(byName);
  });
}

/** Transfers entries without a connection, each in its own message. Returns the refusals. */
export async function hand(
  from: Collection,
  to: Collection,
  choose: (held: HeldEntry[]) => HeldEntry[] = (held) => held,
): Promise<EntryRefusal[]> {
  const known = new Set((await heldBy(to)).map(({ name }) => name));
  const entries = choose((await heldBy(from)).filter(({ name }) => !known.has(name)));
  const messages = await from.replicator.transact(function* ({ draft }) {
    const all: SealedEntries[][] = [];
    for (const entry of entries) all.push(yield* toSealedEntries(draft, [entry]));
    return all;
  });
  const refusals: EntryRefusal[] = [];
  for (const sealed of messages) {
    const { refusal } = await to.replicator.transact((scope) => takeEntries(scope, sealed));
    if (refusal !== null) refusals.push(refusal);
  }
  await swept(to.replicator);
  return refusals;
}

export async function valuesIn(
  collection: Collection,
  prefix = '',
): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {};
  for await (const [key, { value }] of collection.entries(prefix)) all[key] = value;
  return all;
}
