/** Real peers that end with a test, and folders for them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import {
  type Collection,
  duplexPair,
  type LocalPeer,
  type PeerOptions,
} from '../../node/replicate/index.ts';
import { openNodePeer } from '../../node/replicate/node.ts';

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

/** Returns what parts them. */
export function link(a: LocalPeer, b: LocalPeer): () => Promise<unknown> {
  const connections = duplexPair().map((end, at) => [a, b][at]!.connect(end));
  return () => Promise.all(connections.map(({ close, closed }) => [close(), closed][1]));
}

export async function converged(...all: readonly Pick<Collection, 'status'>[]): Promise<void> {
  const roots = async (): Promise<number> =>
    new Set(await Promise.all(all.map(async (one) => (await one.status()).root))).size;
  await expect.poll(roots, { timeout: 50_000, interval: 10 }).toBe(1);
}

/** Connects two peers until a collection of theirs is equal. */
export async function meet(
  [a, b]: readonly LocalPeer[],
  ...collections: readonly Pick<Collection, 'status'>[]
): Promise<void> {
  const part = link(a!, b!);
  await converged(...collections);
  await part();
}
