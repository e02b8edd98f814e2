/** The names of topics and stream protocols, which include the network's id, so that networks never mix. */
import { assert, mark } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { digestBytes, protocolName } from '../../../protocol/params.ts';
import type { StreamProtocol, Topic } from '../../base/interfaces.ts';

export const topics: readonly Topic[] = [
  'jobs',
  'proposals',
  'votes',
  'statements',
  'rules',
  'presence',
];
export const streamProtocols: readonly StreamProtocol[] = [
  'sync',
  'blob',
  'places',
  'address',
  'names',
  'snapshot',
  'forget',
  'attest',
];

/** Number of bytes of the network id in names: 64 bits avoid accidental collisions. */
const prefixBytes = 8;

/** The names of the topics and stream protocols of one network. */
export type NetworkNames = {
  readonly topic: (topic: Topic) => string;
  readonly protocol: (protocol: StreamProtocol) => string;
  /** The topic for a name, or null for an unknown name. */
  readonly topicOf: (name: string) => Topic | null;
  /** The protocol for peer discovery. */
  readonly discovery: string;
  /** The prefix of its ping protocol, without slashes at the ends. */
  readonly ping: string;
  /** Why a peer with these protocols does not belong to our network; null if it does. */
  readonly strangerReason: (protocols: readonly string[]) => string | null;
};

/** The sync protocol of a node of any network and version: version, network prefix. */
const syncName = /^\/anwansi\/(\d{1,9})\/([0-9a-f]{16})\/sync$/;
const ourVersion = protocolName.slice(protocolName.indexOf('/') + 1);

/** The names for a 32-byte network id. @see spec/protocol/network.md W1, W2 */
export function networkNames(network: Uint8Array): NetworkNames {
  assert(network.length === digestBytes, 'a network is named by a digest');
  const prefix = hex(network.subarray(0, prefixBytes));
  const root = `/${protocolName}/${prefix}`;
  const topic = (word: Topic): string => `${root}/${word}`;
  const byName = new Map(topics.map((word) => [topic(word), word]));
  const protocol = (word: StreamProtocol): string => {
    mark('W2');
    return `${root}/${word}`;
  };
  mark('W1');
  return {
    topic,
    protocol,
    topicOf: (name) => byName.get(name) ?? null,
    discovery: `${root}/kad`,
    ping: root.slice(1),
    strangerReason: (protocols) =>
      protocols.includes(`${root}/sync`) ? null : strangerReason(prefix, protocols),
  };
}

/** @see spec/protocol/network.md W19 */
function strangerReason(prefix: string, protocols: readonly string[]): string {
  for (const protocol of protocols) {
    const [, version, other] = syncName.exec(protocol) ?? [];
    if (version === undefined || other === undefined) continue;
    if (version !== ourVersion)
      return `it speaks version ${version} of the protocol, but this node speaks version ${ourVersion}`;
    return `it belongs to another network: its genesis begins with ${other}, ours with ${prefix}`;
  }
  return 'it is not an Anwansi node: it speaks none of our protocols';
}
