/** Queries several nodes for their chain and a job, verifies each response, and reports faulty nodes. */

import { hex, sameBytes } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { portableSuite } from '../../protocol/crypto/signature.ts';
import { recordCodec } from '../../protocol/ledger/job-record.ts';
import { stateKeys } from '../../protocol/ledger/state.ts';
import { auditStateProof } from '../../protocol/receipt/state/audit.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { stallMs } from '../api-schema/schemas.ts';
import { plainText } from '../base/text.ts';
import { settleReceipt } from '../program/audit-result.ts';
import { threadExecutor } from '../sandbox/executor/thread.ts';
import type { Client } from './http/http.ts';
import type { RunOptions } from './jobs/generator.ts';
import { fetchProgram } from './jobs/named-program.ts';
import { checkOptions, networkFields } from './options.ts';

/**
 * Timeout for a state proof. It is below the allowed lag, so that one late response cannot make all the
 * others look stale.
 */
const proofMsMax = stallMs / 2;
/** Timeout for each request about a job. A node has to gather a receipt from its peers. */
const jobMsMax = 180_000;

/** The options of {@link compareNodes}. */
export type CompareOptions = Pick<RunOptions, 'executor' | 'signal'> & {
  /** Your own trust file: none of the nodes is trusted. */
  readonly trust: Trust;
  /** The id of a job that has ended, 64 hexadecimal digits. */
  readonly job?: string | undefined;
  /** How far a node may lag behind the most advanced one, in chain time. Default: 20 s. */
  readonly lagMs?: number;
};

/** The outcome of a comparison for one node. */
export type NodeVerdict = {
  readonly url: string;
  /** `wrong`: a proof refutes the node's response. `unproved`: it returned nothing verifiable. */
  readonly verdict: 'agrees' | 'wrong' | 'lagging' | 'unproved';
  readonly reason: string | null;
  /** Height of the last final block that the node has proved. */
  readonly height: number | null;
};

/** The result of {@link compareNodes}. */
export type NodeComparison = {
  /** In the same order as the nodes passed in. */
  readonly nodes: readonly NodeVerdict[];
  /** A proved block that every node that is not lagging has; null if no node has proved a block. */
  readonly block: ProvedBlock | null;
  /**
   * The job's result, folded locally from a verified receipt; null without such a receipt. `root` is the
   * SHA-256 of the job record, which holds the roots of all lanes. A failed job has no result.
   */
  readonly job: { readonly root: string; readonly result: Uint8Array | null } | null;
};

type ProvedBlock = {
  readonly height: number;
  readonly hash: string;
  readonly stateRoot: string;
  readonly timeMs: number;
};

/**
 * Compares the responses of several nodes, and reports which nodes are wrong.
 * One honest node is enough for the right answer, because proofs decide, not a majority.
 */
export async function compareNodes(
  nodes: readonly Client[],
  options: CompareOptions,
): Promise<NodeComparison> {
  checkOptions('compareNodes', options, { ...networkFields, trust: true, job: true, lagMs: true });
  const { trust, job: id, lagMs = stallMs, signal = new AbortController().signal } = options;
  const faults = new Map<number, Pick<NodeVerdict, 'verdict' | 'reason'>>();
  const blame = (at: number, verdict: NodeVerdict['verdict'], reason: string): null => {
    if (!faults.has(at) || (verdict === 'wrong' && faults.get(at)!.verdict !== 'wrong'))
      faults.set(at, { verdict, reason: plainText(reason, 300) });
    return null;
  };
  const unverified = (at: number, what: string, verdict: string, code: string | null): null =>
    blame(at, verdict === 'refuted' ? 'wrong' : 'unproved', `its ${what} does not verify: ${code}`);
  const askAll = <T>(
    msMax: number,
    ask: (node: Client, at: number, signal: AbortSignal) => Promise<T | null>,
  ): Promise<(T | null)[]> => {
    const limited = AbortSignal.any([signal, AbortSignal.timeout(msMax)]);
    return Promise.all(
      nodes.map((node, at) =>
        ask(node, at, limited).catch((error: unknown) => {
          signal.throwIfAborted();
          return blame(at, 'unproved', (error as Error).message);
        }),
      ),
    );
  };

  const tips = await askAll<ProvedBlock>(proofMsMax, async (node, at, signal) => {
    const bytes = await node.stateProof(stateKeys.open(), { signal });
    const { proved, proof, verdict, code } = auditStateProof(bytes, trust, { nowMs: Date.now() });
    if (proved === null) return unverified(at, 'proof of the state', verdict, code);
    const { height, hash, timeMs } = proved;
    return { height, hash: hex(hash), stateRoot: hex(proof!.final.stateRoot), timeMs };
  });
  const proved = tips.filter((tip) => tip !== null).sort((a, b) => a.height - b.height);
  const latest = proved.at(-1);
  const block = proved.find(({ timeMs }) => latest!.timeMs - timeMs <= lagMs) ?? null;
  await askAll(proofMsMax, async (node, at, signal) => {
    const tip = tips[at];
    if (!tip || block === null) return null;
    if (tip.height < block.height)
      return blame(at, 'lagging', `it is ${latest!.height - tip.height} blocks behind`);
    const { hash, stateRoot } = await node.header(block.height, { signal });
    if (hash === block.hash && stateRoot === block.stateRoot) return null;
    return blame(at, 'wrong', `it shows another block at height ${block.height}`);
  });

  let job: NodeComparison['job'] = null;
  if (id !== undefined) {
    const { executor = threadExecutor() } = options;
    const folded = await askAll(jobMsMax, async (node, at, signal) => {
      if (tips[at] === null) return null;
      const { audit, conclusion } = await settleReceipt(await node.receipt(id, { signal }), trust, {
        executor,
        files: executor.files,
        suite: portableSuite,
        signal,
        programOf: (cid) => fetchProgram(node, cid, signal),
      });
      const { verdict, code, result } = conclusion;
      if (verdict !== 'verified') return unverified(at, 'receipt', verdict, code);
      if (hex(audit.jobId!) !== id) return blame(at, 'wrong', 'it gave the receipt of another job');
      return { root: hex(sha256(recordCodec.encode(audit.record!))), result };
    });
    const first = folded.find((one) => one !== null) ?? null;
    // This takes a quorum that signs two chains, and then no proof can show which node is right.
    const isForked = folded.some((one) => one !== null && one.root !== first!.root);
    job = isForked ? null : first;
    await askAll(jobMsMax, async (node, at, signal) => {
      if (isForked) return blame(at, 'wrong', 'validators have signed two records of this job');
      if (!first?.result || tips[at] === null) return null;
      if (sameBytes(await node.result(id, { signal }), first.result)) return null;
      return blame(at, 'wrong', 'its result differs from that of the receipt');
    });
  }
  const verdicts = nodes.map(({ url }, at) => ({
    url,
    ...(faults.get(at) ?? { verdict: 'agrees' as const, reason: null }),
    height: tips[at]?.height ?? null,
  }));
  return { nodes: verdicts, block, job };
}
