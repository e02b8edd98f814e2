/** Copies the final chain of a world to a real store, from which its nodes get snapshots. */
import type { StoreChange } from '../../node/base/interfaces.ts';
import { readKept } from '../../node/validator/storage/chain/recovery.ts';
import { hex } from '../../protocol/bytes.ts';
import { jobId } from '../../protocol/job/job.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { openMemoryStore } from '../support/storage/memory-store.ts';
import { copySnapshot, indexingKeeper, serving } from '../support/storage/stored-chain.ts';
import type { SimNode } from './machine.ts';
import type { World } from './world.ts';

export function mirrorOf(world: World) {
  const { rules } = world.network;
  const mirror = openMemoryStore();
  const keeper = indexingKeeper(rules);
  const unwritten: StoreChange[] = [];
  let top = genesisChain(rules);
  world.checker.onNewHeight.push((effect) => {
    const blocks = effect.blocks.filter(({ header }) => header.height > top.header.height);
    unwritten.push(...keeper.changes([{ ...effect, blocks }]));
    top = effect.chain;
  });
  const flush = () => mirror.batch(unwritten.splice(0), { durable: true });
  /** Restarts a node from a snapshot. Like a real node, it keeps its votes and statements. */
  const skip = async (node: SimNode, chain = top): Promise<number> => {
    world.bury(node);
    await flush();
    const store = openMemoryStore();
    await copySnapshot(serving(mirror, chain), store, rules);
    const { final, finalCertificate, jobs, beacons } = await readKept(store, 'memory');
    const { view, height } = final!.header;
    const { votes, certificates, blocks } = node.disk;
    Object.assign(node.disk, {
      final,
      finalCertificate,
      beacons,
      firstHeight: height + 1,
      jobs: new Map(jobs.map((signed) => [hex(jobId(signed.job)), signed])),
      votes: votes.filter((one) => one.view > view),
      certificates: certificates.filter((one) => one.view >= view),
      blocks: blocks.filter(({ header }) => header.view > view),
    });
    world.checker.jumped(node.seat, final!);
    world.raise(node);
    return jobs.length;
  };
  return { mirror, flush, skip };
}
