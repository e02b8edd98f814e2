/** The health checks of a running node: disk, lanes, clock, peers, quorum. */

import { isReleasedVersion } from '../../../protocol/versions.ts';
import { readinessTexts } from '../../api-schema/readiness-text.ts';
import type { Finding, Peer } from '../../api-schema/schemas.ts';
import { codeEntry } from '../../base/codes.ts';
import { failedFlush } from '../../base/flushes.ts';
import { systemReason } from '../../base/system-error.ts';
import { awaitedQuorum, seatsText, spanText } from '../../base/text.ts';
import { epochOf } from '../api/epoch-view.ts';
import { readinessOf } from '../api/readiness-view.ts';
import {
  clockOf,
  clockRemedy,
  damageWarning,
  haltWarning,
  hearingOf,
  isBehindChain,
  keyWarning,
  type Reason,
  restoreWarning,
  rulesWarning,
} from '../api/status-view.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { diskRemedy, freeBytes, freeBytesLow, freeBytesMin } from './disk-space.ts';
import { laneFindings } from './lane-findings.ts';
import { reasonCode, reasonText } from './log.ts';

/** How long an object store failure is reported as a finding, in milliseconds. */
const troubleMs = 3_600_000;

export type FindingDeps = {
  readonly node: AnwansiNode;
  readonly peers: () => readonly Peer[];
  /** The directory whose disk is checked. */
  readonly directory: string;
};

/** Runs the checks. Each finding has a cause, a consequence and a remedy. */
export async function findingsOf(deps: FindingDeps): Promise<readonly Finding[]> {
  return [
    ...stoppedFinding(deps),
    await diskFinding(deps),
    ...flushFinding(deps),
    ...warningFindings(deps),
    ...rulesFinding(deps),
    ...storeFinding(deps),
    ...laneFindings(deps.node, Date.now()),
    clockFinding(deps),
    peersFinding(deps),
    quorumFinding(deps),
  ];
}

export function okFinding(name: string, cause: string, consequence: string): Finding {
  return { name, state: 'ok', cause, consequence, remedy: 'Nothing to do.' };
}

/** Why the node stopped; empty while it is running. */
function stoppedFinding({ node }: FindingDeps): readonly Finding[] {
  const failure = node.failure();
  if (failure === null) return [];
  const code = reasonCode(failure.reason);
  return [
    {
      name: 'node',
      state: 'failed',
      cause: `The node has stopped: ${reasonText(failure.reason)}`,
      consequence: 'It has left the network, and no longer votes or stores data.',
      remedy: `Start it again. ${codeEntry(code)?.remedy ?? `See: anwansi explain ${code}`}`,
    },
  ];
}

async function diskFinding({ directory }: FindingDeps): Promise<Finding> {
  const free = await freeBytes(directory);
  const name = 'disk';
  const cause = `${Math.floor(free / 1024 ** 2)} MiB are free on the disk of ${directory}.`;
  const remedy = diskRemedy;
  if (free < freeBytesMin)
    return {
      name,
      state: 'failed',
      cause,
      consequence: 'The node will stop voting when it can no longer store its votes.',
      remedy,
    };
  if (free < freeBytesLow)
    return { name, state: 'warning', cause, consequence: 'Blobs may not fit any more.', remedy };
  return okFinding(name, cause, 'There is room.');
}

function flushFinding({ directory }: FindingDeps): readonly Finding[] {
  const failure = failedFlush(directory);
  if (failure === null) return [];
  return [
    {
      name: 'flush',
      state: 'failed',
      cause: `${failure.path} could not be flushed: ${systemReason(failure.error)}.`,
      consequence:
        'The disk may have lost data, so the node signs no vote or confirmation that depends on it.',
      remedy:
        'Check the disk. Then restart the computer, because its cache can contain data that the disk lacks.',
    },
  ];
}

function findingOfWarning(
  name: string,
  state: Finding['state'],
  warning: Reason | null,
  consequence: string,
): readonly Finding[] {
  if (warning === null) return [];
  return [{ name, state, cause: warning.meaning, consequence, remedy: warning.remedy }];
}

/** The warnings of the node's status, each with its consequence. */
function warningFindings({ node }: FindingDeps): readonly Finding[] {
  const ofDamage =
    'Damaged data is never used. Requests that need it can fail until it is repaired.';
  const ofHalt = 'No block becomes final, so no restore can end.';
  const ofRestore = 'Its own seat counts as missing until then.';
  const ofKey = 'Two processes with one key could sign two different votes, which is slashed.';
  return [
    ...findingOfWarning('damage', 'warning', damageWarning(node), ofDamage),
    ...findingOfWarning('halt', 'failed', haltWarning(node), ofHalt),
    ...findingOfWarning('restore', 'warning', restoreWarning(node), ofRestore),
    ...findingOfWarning('key', 'warning', keyWarning(node, Date.now()), ofKey),
  ];
}

/** Which seats are ready for new rules, and whether this node is; empty if none is. */
function rulesFinding({ node }: FindingDeps): readonly Finding[] {
  const view = readinessOf(node);
  if (view.ready.length === 0) return [];
  const name = 'rules';
  const warning = rulesWarning(node);
  if (warning !== null)
    return findingOfWarning(name, 'warning', warning, 'When the rules change, this node stops.');
  const { version } = view.ready[0]!;
  const isAwaited = node.seat !== null && (view.own ?? 0) < version && isReleasedVersion(version);
  return [
    {
      name,
      state: 'ok',
      cause: `${readinessTexts(epochOf(node)).join('. ')}.`,
      consequence: 'This node follows when the rules change.',
      remedy: isAwaited ? `To agree: anwansi node rules --ready ${version}` : 'Nothing to do.',
    },
  ];
}

/** Reports the last object that the seat could not read, for an hour after the failure. */
function storeFinding({ node }: FindingDeps): readonly Finding[] {
  const trouble = node.storeTrouble();
  if (trouble === null || Date.now() - trouble.atMs > troubleMs) return [];
  const { error, atMs } = trouble;
  return [
    {
      name: 'stores',
      state: 'warning',
      cause: `${spanText(Date.now() - atMs)} ago: ${reasonText(error)}.`,
      consequence: 'The seat abstains from such jobs, unless peers have their items.',
      remedy: codeEntry(error.code)!.remedy,
    },
  ];
}

function clockFinding({ node }: FindingDeps): Finding {
  const now = Date.now();
  const { aheadMs, text } = clockOf(node, now);
  const name = 'clock';
  if (text === null)
    return okFinding(
      name,
      'This clock is not behind the chain’s time, and no seat’s clock is known to differ.',
      'Blocks are voted on as they come.',
    );
  const cause = `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
  if (aheadMs === 0)
    return {
      name,
      state: 'warning',
      cause,
      consequence:
        'Proposals from a fast clock are delayed. If too many clocks differ, the network halts.',
      remedy: 'Compare this clock with another one, and tell the operators of these seats.',
    };
  return {
    name,
    state: isBehindChain(node, now) ? 'failed' : 'warning',
    cause,
    consequence:
      aheadMs < 0
        ? 'Proposals look early here and are voted on late, or never.'
        : 'What this node proposes looks early to others, and is voted on late, or never.',
    remedy: clockRemedy,
  };
}

function peersFinding({ node, peers }: FindingDeps): Finding {
  const all = peers();
  const connected = all.filter((peer) => peer.connected).length;
  const missing = all.filter((peer) => !peer.connected);
  const first = missing[0];
  const name = 'peers';
  const others = node.rules.seats.length - (node.seat === null ? 0 : 1);
  const cause =
    `${connected} peers are connected.` +
    (first === undefined
      ? ''
      : ` ${missing.length} ${missing.length === 1 ? 'is' : 'are'} not; ${first.addresses[0] ?? first.id}: ${first.reason ?? ''}`);
  if (connected === 0)
    return {
      name,
      state: 'failed',
      cause,
      consequence: 'The node cannot send or receive anything.',
      remedy: 'Add a running peer with --peer, and check that its port is reachable from here.',
    };
  if (connected < Math.min(2, others))
    return {
      name,
      state: 'warning',
      cause,
      consequence: 'The node depends on a single peer.',
      remedy:
        'Name further peers with --peer, or open this node’s own port to others. A guest must ask more members to list it in network.guests.',
    };
  return okFinding(name, cause, 'The node receives messages.');
}

function quorumFinding({ node }: FindingDeps): Finding {
  const { heard, needed, missing, stalled } = hearingOf(node, Date.now());
  const enough = heard.length >= needed;
  if (heard.length === needed && missing.length > 0)
    return {
      name: 'quorum',
      state: 'warning',
      cause: `${heard.length} validators are online, with none to spare; missing ${seatsText(missing)}.`,
      consequence: 'The network will halt if one more validator goes offline.',
      remedy: 'Ask the operators of the missing seats.',
    };
  return {
    name: 'quorum',
    state: enough ? 'ok' : stalled ? 'failed' : 'warning',
    cause: enough
      ? `${heard.length} validators are online, and ${needed} are needed.`
      : `The node is waiting for ${awaitedQuorum(heard.length, needed, missing)}.`,
    consequence: enough ? 'Blocks become final.' : 'No block can become final meanwhile.',
    remedy: enough ? 'Nothing to do.' : 'Ask the operators of the missing seats.',
  };
}
