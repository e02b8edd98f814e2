/** A database whose final chain has a made-up state, to measure a start. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nativeSuite } from '../node/base/crypto.ts';
import type { Store } from '../node/base/interfaces.ts';
import { createKeeper } from '../node/validator/runtime/driver.ts';
import { type LevelStoreOptions, openLevelStore } from '../node/validator/storage/level.ts';
import {
  type ChainState,
  childHistory,
  genesisChain,
  ledgerRules,
} from '../protocol/ledger/chain.ts';
import { contractsOf } from '../protocol/ledger/contract-calls.ts';
import { headerHash } from '../protocol/ledger/header.ts';
import { frontierRoot } from '../protocol/merkle/list.ts';
import { type MapChange, mapRoot, mapUpdate } from '../protocol/merkle/map.ts';
import { devGenesis } from '../protocol/receipt/trust/dev-keys.ts';

/** @param entries - A function, so that nothing keeps them in memory while `use` runs. */
export async function withStoredState<T>(
  version: number,
  entries: () => readonly MapChange[],
  use: (options: LevelStoreOptions) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-restart-'));
  const genesis = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0, version });
  const rules = ledgerRules(genesis, nativeSuite, contractsOf(genesis));
  const options = { directory, network: rules.network };
  try {
    const store = await openLevelStore(options);
    await write(store, genesisChain(rules), entries).finally(store.close);
    // Opening turns the log of that one large batch into tables, as a node has them.
    await (await openLevelStore(options)).close();
    return await use(options);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function write(
  store: Store,
  below: ChainState,
  entries: () => readonly MapChange[],
): Promise<void> {
  const map = mapUpdate(below.map, entries());
  const history = childHistory(below);
  const header = {
    ...below.header,
    height: 1,
    view: 1,
    historyRoot: frontierRoot(history),
    stateRoot: mapRoot(map),
  };
  const hash = headerHash(header);
  const chain = { header, hash, map, history };
  // Signatures are not looked at again when a store is read: whoever wrote them had checked them.
  const signatures = [0, 1, 2].map(() => new Uint8Array(64));
  const front = { kind: 'final', epoch: 0, view: 1, block: hash } as const;
  const certificate = { ...front, seats: [0, 1, 2], signatures };
  const block = { header, signature: new Uint8Array(64), items: [] };
  const effect = {
    kind: 'finalize',
    overrun: [],
    blocks: [block],
    certificate,
    chain,
    ended: [],
  } as const;
  const changes = createKeeper(null, below, () => []).changes([effect]);
  await store.batch(changes, { durable: true });
}
