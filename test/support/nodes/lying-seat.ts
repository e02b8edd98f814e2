/**
 * A seat of a development network that reports wrong results, as a process of its own.
 * Usage: `node lying-seat.ts GENESIS_HEX SEAT DIRECTORY PEER...`
 */
import { nativeKeys } from '../../../node/base/crypto.ts';
import { makeFolder } from '../../../node/base/folders.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import { createLibp2pNetwork } from '../../../node/validator/network/network.ts';
import { devPeerSeed } from '../../../node/validator/runtime/dev-network.ts';
import { startNode } from '../../../node/validator/runtime/node.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { genesisCodec, networkId } from '../../../protocol/ledger/genesis.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';

const [encoded, number, directory, ...peers] = process.argv.slice(2) as [
  string,
  string,
  string,
  ...string[],
];
const genesis = genesisCodec.decode(unhex(encoded)!);
const seat = Number(number);
await makeFolder(directory);
const network = await createLibp2pNetwork({
  network: networkId(genesis),
  privateKeySeed: devPeerSeed(seat),
});
await startNode({
  genesis,
  seat,
  keys: nativeKeys(devSeatSeed(seat)),
  network,
  executor: await createExecutor({ readable: [directory] }),
  directory,
  blobQuotaBytes: 4 * 1024 ** 3,
  fault: 'wrong-result',
});
await Promise.all(peers.map((peer) => network.dial(peer)));
console.log('ready liar');
