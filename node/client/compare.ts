/** Asks several nodes for their chain and for a job, checks each answer here, and names those at fault. */
import { hex, sameBytes } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { portableSuite } from '../../protocol/crypto/signature.ts';
import { recordCodec } from '../../protocol/ledger/jobs/record.ts';
import { stateKeys } from '../../protocol/ledger/state.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';
import type { Trust } from '../../protocol/receipt/trust.ts';
import { stallMs } from '../api-schema/schemas.ts';
import { threadExecutor } from '../executor/thread.ts';
import { settleReceipt } from '../program/result.ts';
import { plainText } from '../text.ts';
import type { Client } from './http.ts';
import { fetchProgram } from './named-program.ts';
import type { RunOptions } from './run.ts';

/** For a proof of the state: less than the lag, or one late answer would make all others look old. */
const proofMsMax = stallMs / 2;
/** For all of a job: a node gathers a receipt from its peers. */
const jobMsMax = 180_000;

export type CompareOptions = Pick<RunOptions, 'executor' | 'signal'> & {
  /** Your own: no node is believed. */
  readonly trust: Trust;
  /** The id of a job that has ended, 64 hexadecimal digits. */
  readonly job?: string | undefined;
  /** Chain time by which a node may be behind the foremost one. Default: 20 s. */
  readonly lagMs?: number;
};

export type NodeVerdict = {
  readonly url: string;
  /** `wrong`: a proof refutes what it said. `unproved`: it gave nothing that could be checked. */
  readonly verdict: 'agrees' | 'wrong' | 'lagging' | 'unproved';
  readonly reason: string | null;
  /** Of the last final block that it has proved. */
  readonly height: number | null;
};

export type NodeComparison = {
  /** In the order in which they were given. */
  readonly nodes: readonly NodeVerdict[];
  /** A proved block that all have which do not lag; null if no node has proved one. */
  readonly block: ProvedBlock | null;
  /**
   * The job as this client has folded it from a verified receipt; null without one. `root` is the SHA-256
   * of its record, which has the roots of all lanes. A job that failed has no result.
   */
  readonly job: { readonly root: string; readonly result: Uint8Array | null } | null;
};

type ProvedBlock = {
  readonly height: number;
  readonly hash: string;
  readonly stateRoot: string;
  readonly timeMs: number;
};

/** One honest node is enough for the right answer, since proofs decide and no majority. */
export async function compareNodes(
  nodes: readonly Client[],
  options: CompareOptions,
): Promise<NodeComparison> {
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
    // Only a quorum that signs two chains can do this, and then no proof tells which node is right.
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
