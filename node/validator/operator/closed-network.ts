/** Sets up the gate of a closed network, and shows the operator whom the other members serve. */

import { readFile } from 'node:fs/promises';
import { type Hex, sameBytes } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { Finding, Peer } from '../../api-schema/schemas.ts';
import { writeWhole } from '../../base/files.ts';
import type { Network } from '../../base/interfaces.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { nullIfMissing } from '../../base/system-error.ts';
import { notClosedReason } from '../network/limits.ts';
import type { KnownPeer } from '../network/network.ts';
import type { NetworkGate } from '../network/peers/closed.ts';
import { peerKeys } from '../network/peers/seat-peers.ts';
import { isRoute, relayOf, targetOf } from '../network/requests/route.ts';
import {
  createMembership,
  type KeySuccession,
  type MemberLists,
  type Membership,
  type RefusedKey,
} from '../runtime/members.ts';
import type { Config } from './config.ts';
import { OperatorError } from './error.ts';
import { readExpelledKeys } from './expelled-keys.ts';
import type { GenesisFile } from './genesis.ts';
import { okFinding } from './health-checks.ts';
import type { Log } from './log.ts';
import { readNodeTrust } from './trust-renewal.ts';

/** Null for an open network. @throws OperatorError CONFIG_VALUE for a setting that would protect nothing */
export async function membershipOf(
  {
    config,
    paths,
    log,
  }: { readonly config: Config; readonly paths: OperatorPaths; readonly log: Log },
  { genesis, network, closed }: GenesisFile,
  keys: SeatKeys | null,
): Promise<Membership | null> {
  const lists = await memberLists(config, paths, closed !== null);
  if (closed === null) return null;
  if (config.api.open_to_read)
    throw unusable('api.open_to_read', 'a closed network always needs a token');
  const trust = await readNodeTrust(paths.trust, genesis);
  const isOurs = trust.kind === 'checkpoint' && sameBytes(trust.network, network);
  const trusted = isOurs ? trust.renewed?.changes.at(-1) : undefined;
  const successions = await readSuccessions(paths.refused);
  let saving = Promise.resolve();
  const saveSuccessions = (all: readonly KeySuccession[]): void => {
    saving = saving
      .then(() => writeWhole(paths.refused, all.map((pair) => `${pair.join(' ')}\n`).join('')))
      .catch((reason: unknown) =>
        log.error({ reason }, 'the new key of a refused seat was not saved'),
      );
  };
  return createMembership({ keys, genesis, ...lists, trusted, successions, saveSuccessions });
}

/** @throws OperatorError CONFIG_UNREADABLE, because skipping a damaged line could admit a refused seat */
async function readSuccessions(file: string): Promise<readonly KeySuccession[]> {
  const saved = (await readFile(file, 'utf8').catch(nullIfMissing)) ?? '';
  const pair = /(\w{64}) (\w{64})/g;
  if (saved.replace(pair, '').trim() !== '') {
    const reason =
      'it is damaged; replace it with your backup, or delete it and add the current keys of refused seats to network.refuse';
    throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason });
  }
  return [...saved.matchAll(pair)].map(([, before, after]) => [before!, after!]);
}

const unusable = (key: string, reason: string): OperatorError =>
  new OperatorError({ code: 'CONFIG_VALUE', key, origin: 'settings', reason });

/** @throws OperatorError CONFIG_VALUE if an open network has any */
export async function memberLists(
  { network: { guests, refuse } }: Config,
  paths: OperatorPaths,
  isClosed: boolean,
): Promise<MemberLists> {
  if (!isClosed && guests.length + refuse.length > 0)
    throw unusable(
      guests.length > 0 ? 'network.guests' : 'network.refuse',
      'anyone can connect to this network; close it with --closed',
    );
  return { guests, refuse: [...refuse, ...(await readExpelledKeys(paths))] };
}

const askMs = 2_000;

export type ServedPeers = {
  /** Adds the peers that only other nodes are connected to, as those nodes report them. */
  readonly addTo: (known: readonly KnownPeer[]) => readonly KnownPeer[];
  readonly stop: () => void;
};

export function watchServedPeers(
  relayed: Network,
  rules: LedgerRules,
  gate: NetworkGate,
): ServedPeers {
  const keysOf = peerKeys({ ...relayed, peers: () => relayed.peers().filter(isRoute) }, rules);
  let keys: ReadonlyMap<string, Hex | null> = new Map();
  const timer = setInterval(async () => {
    keys = await keysOf(askMs);
  }, askMs).unref();
  const addTo: ServedPeers['addTo'] = (known) => {
    const peers = new Map(known.map((peer) => [peer.id ?? peer.addresses.join(), peer]));
    for (const [id, routes] of Map.groupBy(keys.keys(), targetOf)) {
      const seen = peers.get(id) ?? {
        id,
        addresses: [],
        connected: false,
        reason: 'not dialed',
        score: 0,
      };
      if (seen.connected) continue;
      const key = routes.map((route) => keys.get(route)).find(Boolean) ?? null;
      const role = seen.role === 'refused' ? seen.role : gate.roleOf(id, key);
      peers.set(id, {
        ...seen,
        key,
        role: role === 'stranger' ? 'guest' : role,
        servedBy: routes.map(relayOf),
      });
    }
    return [...peers.values()];
  };
  return { addTo, stop: () => clearInterval(timer) };
}

/** The health findings of a closed network: one for all peers, and one for each that needs a look. */
export function memberFindings(peers: readonly Peer[]): readonly Finding[] {
  const count = (...roles: readonly Peer['role'][]): number =>
    peers.filter(({ role }) => roles.includes(role)).length;
  const nameOf = (id: string): string => {
    const key = peers.find((peer) => peer.id === id)?.key;
    return key ? `the member ${key.slice(0, 12)}` : id;
  };
  const consequence = 'Members and guests can read all data.';
  const findingsOf = ({ id, role, reason, addresses, servedBy = [] }: Peer): readonly Finding[] => {
    const hosts = servedBy.map(nameOf).join(' and ');
    if (role === 'guest')
      return [okFinding('guest', `${id} is a guest of ${hosts || 'this node'}.`, consequence)];
    if (role === 'refused' && hosts !== '')
      return [
        {
          name: 'refusal',
          state: 'warning',
          cause: `This node refuses ${id}, but it is still connected to ${hosts}.`,
          consequence: 'It can still read all data, also from this node.',
          remedy: 'Ask those operators to refuse its key too, with `node expel` or network.refuse.',
        },
      ];
    if (!reason?.includes(notClosedReason)) return [];
    return [
      {
        name: 'open node',
        state: 'warning',
        cause: `The node at ${addresses[0]} is not closed.`,
        consequence: 'It counts as offline, and anyone can read the data that it already has.',
        remedy: 'Ask its operator to start it once with --closed.',
      },
    ];
  };
  const cause = `The network is closed. Other members: ${count('member')}; guests: ${count('guest')}; refused: ${count('stranger', 'refused')}.`;
  return [okFinding('members', cause, consequence), ...peers.flatMap(findingsOf)];
}

/** @param canVote - Whether the network can expel a seat. */
export function refusalFinding(
  { key, isListed, isMember, hasSeat }: RefusedKey,
  canVote: boolean,
): Finding {
  const name = 'refused key';
  const needsVote = hasSeat && canVote;
  if (needsVote && isListed)
    return {
      name,
      state: 'warning',
      cause: `${key} is refused here, but has a seat or has asked for one.`,
      consequence: 'Its seat counts as offline until a vote expels it.',
      remedy: `Once it has the seat, a quorum of the owners votes with: anwansi node expel ${key}`,
    };
  if (!isListed)
    return {
      name,
      state: 'warning',
      cause: `A refused seat has the new key ${key}.`,
      consequence: 'This node refuses it too, but a node that starts from a snapshot may not.',
      remedy: `Add it to network.refuse on all nodes${needsVote ? `, or vote with: anwansi node expel ${key}` : '.'}`,
    };
  const cause = isMember
    ? `${key} belongs to a member or its owner.`
    : `${key} matches no member: it has left, or the key is mistyped.`;
  return okFinding(name, cause, 'It cannot connect to this node.');
}
