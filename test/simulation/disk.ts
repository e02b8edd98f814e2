/** A simulated disk, which holds exactly the data that survives a crash of its node. */

import { hex } from '../../protocol/bytes.ts';
import type { Certificate, Vote } from '../../protocol/consensus/message.ts';
import { jobId, type SignedJob } from '../../protocol/job/job.ts';
import type { SignedStatement } from '../../protocol/job/statement.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import type { Kept } from '../../protocol/replica/boot.ts';
import { openDrawHeights } from '../../protocol/replica/duty.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import type { Fence } from '../../protocol/replica/fence.ts';
import type { SealedBlock } from '../../protocol/replica/wire.ts';

/**
 * The data that a disk can be made to lose. Each loss is a planted fault that must fail or have a cost.
 */
export type Forgets = 'votes' | 'proposals' | 'statements' | 'certificates' | 'blocks';

export type Disk = {
  votes: Vote[];
  fence: Fence | null;
  statements: SignedStatement[];
  certificates: Certificate[];
  /** The node's own proposals, and the blocks that it voted for. */
  blocks: SealedBlock[];
  readonly jobs: Map<string, SignedJob>;
  readonly beacons: Map<number, Uint8Array>;
  final: ChainState | null;
  finalCertificate: Certificate | null;
  /**
   * All final blocks from height 1. `finalCertificates` has the certificates of directly finalized
   * ones.
   */
  readonly chain: SealedBlock[];
  /** Lower blocks were pruned, or skipped with a snapshot. */
  firstHeight: number;
  readonly heights: Map<string, number>;
  readonly finalCertificates: Map<number, Certificate>;
  /** The later blocks that finalized the last block of an epoch, by the height of that last block. */
  readonly overruns: Map<number, readonly SealedBlock[]>;
};

export function emptyDisk(): Disk {
  return {
    votes: [],
    fence: null,
    statements: [],
    certificates: [],
    blocks: [],
    jobs: new Map(),
    beacons: new Map(),
    final: null,
    finalCertificate: null,
    chain: [],
    firstHeight: 1,
    heights: new Map(),
    finalCertificates: new Map(),
    overruns: new Map(),
  };
}

/** Persists the data of an effect. */
export function store(disk: Disk, effect: Effect): void {
  switch (effect.kind) {
    case 'log-vote':
      disk.votes.push(effect.vote);
      return;
    case 'log-statement':
      disk.statements.push(effect.signed);
      return;
    case 'log-proposal':
    case 'store-block':
      disk.blocks.push(effect.block);
      return;
    case 'log-certificate':
      disk.certificates.push(effect.certificate);
      return;
    case 'store-job':
      disk.jobs.set(hex(jobId(effect.signed.job)), effect.signed);
      return;
    case 'finalize':
      finalize(disk, effect);
      return;
    default:
      return;
  }
}

function finalize(
  disk: Disk,
  { blocks, certificate, overrun, chain }: Extract<Effect, { kind: 'finalize' }>,
): void {
  for (const block of blocks) {
    disk.chain[block.header.height - 1] = block;
    disk.heights.set(hex(headerHash(block.header)), block.header.height);
    disk.beacons.set(block.header.height, block.header.beacon);
  }
  disk.final = chain;
  disk.finalCertificate = certificate;
  const { view, height } = chain.header;
  disk.finalCertificates.set(height, certificate);
  if (overrun.length > 0) disk.overruns.set(height, overrun);
  disk.votes = disk.votes.filter((vote) => vote.view > view);
  disk.certificates = disk.certificates.filter((one) => one.view >= view);
  disk.blocks = disk.blocks.filter(({ header }) => header.view > view);
}

/** The data from which a replica boots after a crash. */
export function keptOn(disk: Disk, forgets: ReadonlySet<Forgets>, seat: number): Kept {
  const { final, finalCertificate, votes, statements, certificates, jobs } = disk;
  const blocks = disk.blocks.filter(
    ({ header }) => !forgets.has(header.proposer === seat ? 'proposals' : 'blocks'),
  );
  const heights = final === null ? [] : openDrawHeights(final);
  return {
    final,
    finalCertificate,
    ...(disk.fence && { fence: disk.fence }),
    votes: forgets.has('votes') ? [] : votes,
    statements: forgets.has('statements') ? [] : statements,
    certificates: forgets.has('certificates') ? [] : certificates,
    blocks,
    jobs: [...jobs.values()],
    beacons: new Map(heights.map((height) => [height, disk.beacons.get(height)!])),
  };
}
