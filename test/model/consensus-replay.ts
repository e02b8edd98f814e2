/** Replays traces of spec/model/consensus.qnt against the real engine, and compares every state. */
import type { EngineState, Transition } from '../../protocol/consensus/engine.ts';
import type { BlockRef } from '../../protocol/consensus/message.ts';
import {
  type Ballot,
  boot,
  certificateFor,
  childOf,
  describeState,
  feed,
  genesis,
  type Input,
  idOf,
  leaderOf,
  nameOf,
  type Observed,
  observe,
  voteOf,
  votesCast,
} from './consensus-host.ts';
import type { Trace } from './quint.ts';
import { storedTraces } from './stored-traces.ts';

type ModelNode = Observed & { applied: number; signed: Ballot[] };

export type ConsensusTrace = Trace<
  { nodes: [seat: number, ModelNode][]; ancestors: [block: number, number[]][] },
  {
    group: number[];
    seat: number;
    block: number;
    subject: Ballot;
    subjects: Ballot[];
    view: number;
    parent: number;
    voters: number[];
    stored: Ballot[];
    headers: number[];
  }
>;

/** An engine, with the votes and the latest request for a block that its host has received. */
type Host = {
  state: EngineState;
  signed: Ballot[];
  lead: { view: number; parent: BlockRef } | null;
};

const viewOf = (block: number): number => Math.floor(block / 10);

/** The first difference between the model and the engines, or null. */
export function replay(trace: ConsensusTrace): string | null {
  const blocks = new Map([[0, genesis]]);
  const hosts = new Map<number, Host>();

  function perform(seat: number, transition: Transition): void {
    const host = hosts.get(seat);
    hosts.set(seat, {
      state: transition.state,
      signed: [...(host?.signed ?? []), ...votesCast(transition)],
      lead: transition.effects.find((effect) => effect.kind === 'lead') ?? host?.lead ?? null,
    });
  }

  function give(group: readonly number[], input: Input): void {
    for (const seat of group) perform(seat, feed(seat, hosts.get(seat)!.state, input));
  }

  for (const [at, { action, picks, state }] of trace.entries()) {
    const { group, seat, subject } = picks;
    const created = state.ancestors.find(([block]) => !blocks.has(block));
    if (created) {
      const [block, ancestors] = created;
      const child = childOf(blocks.get(Math.max(...ancestors))!, block, viewOf(block));
      blocks.set(
        block,
        block % 10 === 4 ? { ...child, proposer: leaderOf(child.view + 1) } : child,
      );
    }
    switch (at === 0 ? 'init' : action) {
      case 'init':
        for (const [honest] of state.nodes) perform(honest, boot(honest));
        break;
      case 'propose': {
        const block = blocks.get(created![0])!;
        const { lead } = hosts.get(seat)!;
        if (lead?.view !== block.view || lead.parent.id !== block.parent)
          return `step ${at}: seat ${seat} did not request the block that the model proposes`;
        give([seat], { kind: 'proposed', block });
        break;
      }
      case 'proposeLate': {
        // A block that the model drops has no number there.
        const id = created?.[0] ?? 10 * picks.view + 9;
        const block = childOf(blocks.get(picks.parent)!, id, picks.view);
        give([block.proposer], { kind: 'proposed', block });
        break;
      }
      case 'equivocate':
        for (const ballot of picks.subjects)
          give(group, { kind: 'vote', vote: voteOf(ballot, seat) });
        break;
      case 'forge':
      case 'forgeHeader':
        break;
      case 'announce':
      case 'deliverBlock':
        give(group, { kind: 'announced', block: blocks.get(picks.block)! });
        if (action === 'deliverBlock') give(group, { kind: 'validated', id: idOf(picks.block) });
        break;
      case 'deliverVotes':
        for (const voter of picks.voters.toSorted())
          give(group, { kind: 'vote', vote: voteOf(subject, voter) });
        break;
      case 'deliverCertificate':
        for (const to of group)
          give([to], { kind: 'certificate', certificate: certificateFor(to, subject) });
        break;
      case 'timeout':
        give(group, { kind: 'tick' });
        break;
      case 'restart': {
        const host = hosts.get(seat)!;
        const { applied } = new Map(trace[at - 1]!.state.nodes).get(seat)!;
        const headers = picks.headers.map((block) => blocks.get(block)!);
        host.lead = null;
        perform(seat, boot(seat, blocks.get(applied)!, host.signed, picks.stored, headers));
        break;
      }
      default:
        throw new Error(`The replay does not know the action ${action}.`);
    }
    for (const [honest, node] of state.nodes) {
      const host = hosts.get(honest)!;
      const byView = node.blocks.toSorted((a, b) => viewOf(a) - viewOf(b));
      const expected = `${describeState({ ...node, blocks: byView })}; signed ${node.signed.map(nameOf)}`;
      const actual = `${describeState(observe(host.state))}; signed ${host.signed.map(nameOf)}`;
      if (actual !== expected)
        return `step ${at} (${action}), seat ${honest}\nmodel:  ${expected}\nengine: ${actual}`;
    }
  }
  return null;
}

export function replayAll(traces = storedTraces<ConsensusTrace>('consensus')): string | null {
  for (const [at, trace] of traces.entries()) {
    const difference = replay(trace);
    if (difference !== null) return `trace ${at}, ${difference}`;
  }
  return null;
}
