// Goal: nobody but members and guests reaches a protocol of a closed node, and a refused node learns why.
// Method: real hosts on loopback, with a gate whose members the test changes. One test joins two gates
// without Noise, so that it can choose whom each side takes for its peer.
import type { ConnectionEncrypter, MessageStream, PeerId } from '@libp2p/interface';
import { streamPair } from '@libp2p/utils';
import { expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { type NetworkGate, withGate } from '../../../../node/validator/network/peers/closed.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { until } from '../../../support/until.ts';
import { addressOf, bare, logged, networkId, type Ours, ours, quiet, soon } from './hosts.ts';

reachEveryLine('network', linesElsewhere('network', [[106, 107]]));

const seat = (at: number) => nativeKeys(devSeatSeed(at));

function gateOf(
  keys: NetworkGate['keys'],
  admitted = new Set<string | null>([0, 1].map((at) => hex(seat(at).publicKey))),
) {
  const roleOf: NetworkGate['roleOf'] = (peer, key) =>
    admitted.has(key) ? 'member' : admitted.has(peer) ? 'guest' : 'stranger';
  return { keys, admitted, roleOf, seats: () => [], learnSeats: () => {} };
}

async function started(name: string, options: Parameters<typeof ours>[1]): Promise<Ours> {
  const host = await ours(name, options);
  await host.start(quiet);
  return host;
}

const says = (host: Ours, reason: RegExp) =>
  until(`${reason}`, () => host.known().some((peer) => reason.test(peer.reason ?? '')));

test.each([
  ['a stranger', { gate: gateOf(seat(2)) }, /does not know this node/, /not a member or a guest/],
  [
    'a node without a key',
    { gate: gateOf(null) },
    /does not know this node/,
    /not a member or a guest/,
  ],
  [
    "a member's key without its secret",
    { gate: gateOf({ ...seat(1), sign: seat(2).sign }) },
    /rejects the proof/,
    /key is wrong/,
  ],
  [
    'a member of another network',
    { gate: gateOf(seat(1)), network: new Uint8Array(32) },
    /another network/,
    /another network/,
  ],
  ['an open node', {}, /runs a closed network/, /is not closed/],
])('%s is refused, in both directions', async (_, options, theirs, own) => {
  const member = await started('member', { gate: gateOf(seat(0)) });
  const other = await started('other', options);
  await other.dial(member.addresses()[0]!);
  await member.dial(other.addresses()[0]!);
  await until(
    'both know why',
    () => theirs.test(other.unreachable()[0]!.reason) && own.test(member.unreachable()[0]!.reason),
  );
  expect([...logged(member, 'connected'), ...logged(other, 'connected')]).toEqual([]);
});

test('plain libp2p gets no connection', async () => {
  const host = await bare();
  await host.dial(addressOf(await started('open', {})));
  await expect(
    host.dial(addressOf(await started('member', { gate: gateOf(seat(0)) }))),
  ).rejects.toThrow();
});

test.each(['member', 'guest'])('a %s is served until it is no longer one', async (role) => {
  const gate = gateOf(seat(0));
  const member = await started('member', { gate });
  const other = await started('other', { gate: gateOf(role === 'member' ? seat(1) : null) });
  gate.admitted.add(other.self);
  await other.dial(member.addresses()[0]!);
  await until('connected', () => member.peers().length + other.peers().length === 2);
  expect(await other.request(member.self, 'sync', utf8('echo'), soon())).toEqual(utf8('echo'));
  expect(member.known()).toMatchObject([{ role }]);
  expect([member.isGuest!(other.self), other.isGuest!(other.self)]).toEqual(
    Array(2).fill(role === 'guest'),
  );
  gate.admitted.clear();
  await says(other, /does not know this node/);
  expect(member.peers()).toEqual([]);
});

test('a proof cannot be replayed, even between the same peers', async () => {
  let recorded: Uint8Array | undefined;
  const sign = (message: Uint8Array) => (recorded ??= seat(1).sign(message));
  const member = await started('member', { gate: gateOf(seat(0)) });
  const other = await started('other', {
    gate: gateOf({ ...seat(1), sign }),
    peers: [...member.addresses()],
  });
  await until('connected', () => other.peers().length === 1);
  await other.stop();
  await other.start(quiet);
  await says(other, /rejects the proof/);
  expect(other.peers()).toEqual([]);
});

/** Runs a handshake in which each side signs for the given recipient. Returns the refusals, by side. */
async function refusalsWith(recipients: Readonly<Record<'dialer' | 'listener', string>>) {
  const refusals: Record<string, string> = {};
  const streams = await streamPair();
  const idOf = (name: string) => ({ toString: () => name }) as PeerId;
  await Promise.allSettled(
    (['dialer', 'listener'] as const).map(async (side, at) => {
      const secure = async (connection: MessageStream) => ({
        connection,
        remotePeer: idOf(recipients[side]),
      });
      const plain = { protocol: '', secureInbound: secure, secureOutbound: secure };
      const gated = withGate(() => plain as ConnectionEncrypter, {
        gate: gateOf(seat(at)),
        network: networkId,
        refused: (_peer, _address, reason) => Object.assign(refusals, { [side]: reason }),
      })({ peerId: idOf(side) });
      await gated[side === 'dialer' ? 'secureOutbound' : 'secureInbound'](streams[at]!, {
        signal: soon(),
      }).catch(() => streams[at]!.abort(new Error('refused')));
    }),
  );
  return refusals;
}

test('a proof that was signed for another recipient is refused', async () => {
  expect(await refusalsWith({ dialer: 'listener', listener: 'dialer' })).toEqual({});
  // The listener sees the right key, nonce and sender.
  expect(await refusalsWith({ dialer: 'another', listener: 'dialer' })).toEqual({
    listener: expect.stringContaining('key is wrong'),
    dialer: expect.stringContaining('rejects the proof'),
  });
});
