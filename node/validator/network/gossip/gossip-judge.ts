/** Validates gossip for one node: the protocol's rules, and a cache of certificates. */
import { mark } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { ignore, type Verdict } from '../../../../protocol/errors.ts';
import { recent } from '../../../../protocol/lru.ts';
import {
  type GossipRules,
  judgeGossip,
  readGossip,
} from '../../../../protocol/replica/validate-gossip.ts';
import type { Topic } from '../../../base/interfaces.ts';

/** Maximum number of remembered certificate subjects. */
const subjectCountMax = 4_096;
/** Milliseconds within which only one certificate of a subject is relayed. */
const enoughMs = 5_000;

/**
 * A gossip validator that accepts one certificate per subject within a time window. Every seat builds
 * its own certificate, with different voters, and they are all equivalent; relaying all of them would be
 * half the traffic of an idle network. After the window another one is accepted, in case the first was
 * lost.
 * @see spec/protocol/network.md W42
 */
export function judging(
  rules: () => GossipRules,
  now: () => number = () => performance.now(),
): GossipJudge {
  const accepted = recent<number>(subjectCountMax);
  const judge = (topic: Topic, bytes: Uint8Array): Verdict => {
    const subject = topic === 'votes' ? certifiedSubject(bytes) : null;
    if (subject === null) return judgeGossip(topic, bytes, rules());
    const at = accepted.get(subject);
    if (at !== undefined && now() - at < enoughMs) {
      mark('W42');
      return ignore('CERTIFICATE_KNOWN');
    }
    const verdict = judgeGossip(topic, bytes, rules());
    if (verdict.verdict === 'accept') accepted.set(subject, now());
    return verdict;
  };
  const sent = (ballot: Uint8Array): void => {
    const subject = certifiedSubject(ballot);
    if (subject !== null && accepted.get(subject) === undefined) accepted.set(subject, now());
  };
  return Object.assign(judge, { sent });
}

type GossipJudge = ((topic: Topic, bytes: Uint8Array) => Verdict) & {
  /** Notes a vote or certificate that this node has published. */
  readonly sent: (ballot: Uint8Array) => void;
};

function certifiedSubject(ballot: Uint8Array): string | null {
  const message = readGossip('votes', ballot);
  if (message?.topic !== 'votes' || message.ballot.kind !== 'certificate') return null;
  const { kind, epoch, view, block } = message.ballot.certificate;
  return `${kind}/${epoch}/${view}/${hex(block)}`;
}
