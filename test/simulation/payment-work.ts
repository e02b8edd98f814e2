/**
 * Counts the work of a payment on one validator, and prints it as JSON. It needs a process of its own, because
 * the engine counts calls for a whole process, and because warm caches would change the counts.
 */
import { Session } from 'node:inspector/promises';
import { nativeKeys, nativeSuite } from '../../node/base/crypto.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { installHashes } from '../../node/validator/runtime/hashes.ts';
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import { installPairHasher } from '../../protocol/merkle/map-node.ts';
import { indexingKeeper } from '../support/storage/stored-chain.ts';
import { loneKeeper, TableHistory } from '../support/tables/lone-keeper.ts';
import { separateLines } from '../support/tables/parts.ts';
import { numberedRows } from '../support/tables/trie-model.ts';
import { simulatedNetwork } from './network.ts';
import { weathers } from './weather.ts';
import { Writes } from './writes.ts';

const seats = 4;
const orderCount = 4;
const packedCount = 64;
/** More keys in the state than the sweep of one block passes. */
const accountCount = 300;

const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true });

/** The work since the last call, divided into shares. Tests and Node's own code do not count. */
async function takeWork(shares: number, ignored = /^$/) {
  const { result } = await session.post('Profiler.takePreciseCoverage');
  const counted = result
    .filter(({ url }) => url.startsWith('file:') && !url.includes('/test/') && !ignored.test(url))
    .flatMap(({ url, functions }) =>
      functions.map(
        ({ functionName, ranges }) => [`${url} ${functionName}`, ranges[0]!.count] as const,
      ),
    );
  const callsOf = (names: RegExp): number =>
    counted.reduce((sum, [name, count]) => sum + (names.test(name) ? count : 0), 0) / shares;
  return {
    calls: callsOf(/./),
    hashes: callsOf(/crypto\/hash\.ts sha256(Text)?$/),
    encodings: callsOf(/codec\/plain\.ts writePlain$/),
    stateReads: callsOf(/merkle\/map\.ts mapGet$/),
  };
}

/** Consensus, the ledger and the changes of the database, for orders of one size. */
function startChain() {
  const { keys } = simulatedNetwork(seats, 1);
  const accounts = Array.from({ length: accountCount }, (_, at) => ({
    key: keys(1_000 + at).publicKey,
    tokens: 10n ** 12n,
  }));
  const writes = new Writes({
    weather: { ...weathers.calm, delayMinMs: 5, delaySpreadMs: 0 },
    genesis: { epochMs: 3_600_000, leastBond: 1n, parameters: parametersFor(7, seats), accounts },
  });
  const { world } = writes;
  const send = writes.transactionSender('shop');
  const keepers = world.nodes.map(({ state }) => indexingKeeper(world.network.rules, state!.final));
  let storeOperations = 0;
  world.watchers.push(({ seat }, effect) => {
    storeOperations += keepers[seat]!.changes([effect]).length;
  });
  const pay = (paymentCount: number): void => {
    const tag = send(separateLines(paymentCount));
    writes.until(() => writes.tookMs.has(tag));
  };
  return async (paymentCount: number) => {
    pay(paymentCount);
    await takeWork(1);
    storeOperations = 0;
    const { published } = world.traffic;
    for (let order = 0; order < orderCount; order++) pay(paymentCount);
    const shares = seats * orderCount * paymentCount;
    return {
      // A simulated lane uses the reference trie, and a validator's lane the kernel.
      ...(await takeWork(shares, /protocol\/table\/trie\//)),
      storeOperations: storeOperations / shares,
      messages: (world.traffic.published - published) / shares,
    };
  };
}

/** Following one group's patch in the store of a table. Each payment changes three rows. */
async function trieWork(paymentCount: number) {
  const folder = temporaryFolder('payment-work');
  const history = new TableHistory('/');
  const seat = await loneKeeper(folder, history, { segmentBytes: 2 ** 22 });
  try {
    history.change(numberedRows(1_000, 0));
    await seat.hold();
    history.change(numberedRows(3 * paymentCount, 1));
    await takeWork(1);
    await seat.hold();
    const { calls, hashes } = await takeWork(paymentCount);
    return { calls, hashes };
  } finally {
    await seat.close();
    removeTemporaryFolder(folder);
  }
}

/** Proving and checking the randomness of one block. */
async function beaconWork() {
  const keys = nativeKeys(new Uint8Array(32));
  const input = new Uint8Array(32);
  await takeWork(1);
  nativeSuite.vrfVerify(keys.vrfPublicKey, input, keys.vrfProve(input).proof);
  return { calls: (await takeWork(1)).calls };
}

await installHashes();
// The addon's hashes could not be counted.
installPairHasher();
const chainWork = startChain();
const work = {
  lone: await chainWork(1),
  packed: await chainWork(packedCount),
  loneTrie: await trieWork(1),
  packedTrie: await trieWork(packedCount),
  beacon: await beaconWork(),
};
console.log(JSON.stringify(work));
