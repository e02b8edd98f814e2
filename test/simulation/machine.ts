/** A simulated machine: the replica that runs on it, its disk and its state. */
import type { SignedJob } from '../../protocol/job/job.ts';
import { boot } from '../../protocol/replica/boot.ts';
import { step } from '../../protocol/replica/replica.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { serveFromMemory } from '../../protocol/replica/sync.ts';
import { judgeGossip } from '../../protocol/replica/validate-gossip.ts';
import type { Adversary, Role } from './adversaries.ts';
import type { Disk } from './disk.ts';

/** The replica under test: the real replica, or a mutant with one rule removed. */
export type Machine = {
  readonly boot: typeof boot;
  readonly step: typeof step;
  readonly judgeGossip: typeof judgeGossip;
  readonly serveFromMemory: typeof serveFromMemory;
};

export const realMachine: Machine = { boot, step, judgeGossip, serveFromMemory };

export type SimNode = {
  readonly seat: number;
  readonly role: Role | null;
  readonly tongue: Adversary | null;
  readonly disk: Disk;
  /** Jobs that its clients have submitted. */
  readonly clients: SignedJob[];
  /** Null while the machine is down. */
  state: ReplicaState | null;
  /** Incremented at each boot, so that callbacks from before a restart are ignored. */
  life: number;
  /** Whether it boots without its keys, as a validator does during a restore. */
  isRestoring?: boolean;
  clockOffset: number;
  isolatedUntil: number;
  wakeAt: number;
};
