/**
 * The gate of a closed network: a handshake after Noise and before Yamux, in which each side judges the other.
 *
 * A closed node offers no other encrypter, so gossip, requests, discovery and relays need no checks.
 * `node/validator/runtime/members.ts` decides who is admitted.
 * @see spec/protocol/network.md W106, W107
 */
import { randomBytes } from 'node:crypto';
import type {
  ConnectionEncrypter,
  MessageStream,
  PeerId,
  SecureConnectionOptions,
} from '@libp2p/interface';
import { lpStream } from '@libp2p/utils';
import { type Seat, seatShape } from '../../../../protocol/account/seat.ts';
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { type CodecOf, codec } from '../../../../protocol/codec/codec.ts';
import {
  fixedBytes,
  list,
  nullable,
  oneOf,
  struct,
  union,
} from '../../../../protocol/codec/schema.ts';
import { signedMessage } from '../../../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../../../protocol/crypto/suite.ts';
import {
  digestBytes,
  publicKeyBytes,
  seatCountMax,
  signatureBytes,
} from '../../../../protocol/params.ts';
import { wait } from '../../../base/async.ts';
import { nativeSuite } from '../../../base/crypto.ts';
import { closedPrefix, strangerMs } from '../limits.ts';

/** Each refusal, as the refusing node and the refused node report it. Their order is the wire format. */
const refusals = {
  stranger: {
    ours: 'it is not a member or a guest of this node; if it is a new member and this node is far behind, copy a recent trust.json into its data directory and restart it',
    theirs:
      'it does not know this node as a member or a guest; a guest must be listed in its network.guests, and a new validator must be admitted',
  },
  refused: {
    ours: 'its key is listed in network.refuse, or it was expelled',
    theirs:
      'it has listed the key of this node in network.refuse, or the validators have expelled this node',
  },
  network: { ours: 'it belongs to another network', theirs: 'it belongs to another network' },
  proof: { ours: 'the proof of its key is wrong', theirs: 'it rejects the proof of our key' },
};
type GateRefusal = keyof typeof refusals;

export type PeerRole = 'member' | 'guest' | 'stranger' | 'refused';

export type NetworkGate = {
  /** Signs only handshakes, so a validator has them while it is being restored. Null for an observer. */
  readonly keys: Pick<SeatKeys, 'publicKey' | 'sign'> | null;
  /** @param key - The seat key that the peer has proved, if any. */
  readonly roleOf: (peer: string, key: Hex | null) => PeerRole;
  /** The current seats, which a node that is far behind can compare with its trust file. */
  readonly seats: () => readonly Seat[];
  readonly learnSeats: (seats: readonly Seat[]) => void;
};

const nonceBytes = 32;
const proofShape = nullable(
  struct({ key: fixedBytes(publicKeyBytes), signature: fixedBytes(signatureBytes) }),
);
const frameCodec = codec(
  'gate frame',
  1024 * 1024,
  union({
    challenge: struct({ nonce: fixedBytes(nonceBytes) }),
    hello: struct({
      network: fixedBytes(digestBytes),
      nonce: fixedBytes(nonceBytes),
      proof: proofShape,
    }),
    welcome: struct({ proof: proofShape, seats: list(seatShape, seatCountMax) }),
    accept: struct({}),
    refuse: struct({ reason: oneOf(Object.keys(refusals) as GateRefusal[]) }),
  }),
);
/** Anybody can dial, so a dialer's frames must be small. */
const dialerFrameBytesMax = 512;

type GateFrame = CodecOf<typeof frameCodec>;
type FrameOf<Kind> = Extract<GateFrame, { readonly kind: Kind }>;
type KeyProof = FrameOf<'hello'>['proof'];

export type GateDeps = {
  readonly gate: NetworkGate;
  readonly network: Uint8Array;
  /** Reports a refusal by either side. `role` is set if ours was for that role. */
  readonly refused: (peer: string, address: string, reason: string, role?: PeerRole) => void;
};

const provedKeys = new WeakMap<object, Hex | null>();

/** The key that was proved on a connection. Another connection of the same peer may have none. */
export function keyOfConnection({ remotePeer }: { readonly remotePeer: PeerId }): Hex | null {
  return provedKeys.get(remotePeer) ?? null;
}

export function isAdmitted(role: PeerRole): role is 'member' | 'guest' {
  return role === 'member' || role === 'guest';
}

export function withGate<Components extends { readonly peerId: PeerId }>(
  make: (components: Components) => ConnectionEncrypter,
  deps: GateDeps,
): (components: Components) => ConnectionEncrypter {
  return (components) => {
    const inner = make(components);
    const gated =
      (secure: ConnectionEncrypter['secureInbound'], isDialer: boolean) =>
      async (raw: MessageStream, options?: SecureConnectionOptions) => {
        const secured = await secure.call(inner, raw, options);
        const { connection, remotePeer } = secured;
        const stream = lpStream(connection, {
          maxDataLength: isDialer ? frameCodec.bytesMax : dialerFrameBytesMax,
        });
        const link: GateLink = {
          ...deps,
          self: components.peerId.toString(),
          peer: remotePeer.toString(),
          address: 'remoteAddr' in raw ? String(raw.remoteAddr) : '',
          nonce: new Uint8Array(randomBytes(nonceBytes)),
          write: (frame) => stream.write(frameCodec.encode(frame), options),
          read: async () =>
            frameCodec.decode(new Uint8Array((await stream.read(options)).subarray())),
        };
        // Noise makes a new object for each connection.
        provedKeys.set(remotePeer, await (isDialer ? dial : respond)(link));
        mark('W106');
        stream.unwrap();
        return secured;
      };
    return {
      ...inner,
      protocol: '/anwansi/closed/1',
      secureInbound: gated(inner.secureInbound, false),
      secureOutbound: gated(inner.secureOutbound, true),
    };
  };
}

type GateLink = GateDeps & {
  readonly self: string;
  readonly peer: string;
  readonly address: string;
  readonly nonce: Uint8Array;
  readonly write: (frame: GateFrame) => Promise<void>;
  readonly read: () => Promise<GateFrame>;
};

async function dial(link: GateLink): Promise<Hex | null> {
  const { network, nonce } = link;
  const challenge = await receive(link, 'challenge');
  await link.write({ kind: 'hello', network, nonce, proof: prove(link, challenge.nonce) });
  const { proof, seats } = await receive(link, 'welcome');
  link.gate.learnSeats(seats);
  const key = await admit(link, proof);
  await link.write({ kind: 'accept' });
  return key;
}

async function respond(link: GateLink): Promise<Hex | null> {
  await link.write({ kind: 'challenge', nonce: link.nonce });
  const { network, nonce, proof } = await receive(link, 'hello');
  if (!sameBytes(network, link.network)) return refuse(link, 'network');
  const key = await admit(link, proof);
  await link.write({ kind: 'welcome', proof: prove(link, nonce), seats: link.gate.seats() });
  await receive(link, 'accept');
  return key;
}

/** The peer ids stop a relayed proof. The nonce stops a recorded one, even with a stolen `peer.key`. */
function proofMessage(
  network: Uint8Array,
  nonce: Uint8Array,
  from: string,
  to: string,
): Uint8Array {
  return signedMessage('gate', network, concatBytes(nonce, utf8(`${from} ${to}`)));
}

function prove({ gate: { keys }, network, self, peer }: GateLink, nonce: Uint8Array): KeyProof {
  return (
    keys && { key: keys.publicKey, signature: keys.sign(proofMessage(network, nonce, self, peer)) }
  );
}

async function admit(link: GateLink, proof: KeyProof): Promise<Hex | null> {
  const message = proofMessage(link.network, link.nonce, link.peer, link.self);
  if (proof && !nativeSuite.verify(proof.key, message, proof.signature))
    return refuse(link, 'proof');
  const key = proof && hex(proof.key);
  const role = link.gate.roleOf(link.peer, key);
  return isAdmitted(role) ? key : refuse(link, role);
}

async function refuse(link: GateLink, reason: GateRefusal): Promise<never> {
  mark('W107');
  const text = closedPrefix + refusals[reason].ours;
  link.refused(link.peer, link.address, text, reason === 'refused' ? reason : 'stranger');
  await link.write({ kind: 'refuse', reason });
  // The error resets the socket, which would discard the reason. The peer closes once it has read it.
  await Promise.race([link.read().catch(() => undefined), wait(strangerMs)]);
  throw new Error(text);
}

async function receive<Kind extends GateFrame['kind']>(
  link: GateLink,
  kind: Kind,
): Promise<FrameOf<Kind>> {
  const frame = await link.read();
  if (frame.kind === kind) return frame as FrameOf<Kind>;
  const text =
    closedPrefix +
    (frame.kind === 'refuse' ? refusals[frame.reason].theirs : 'it broke the handshake');
  link.refused(link.peer, link.address, text);
  throw new Error(text);
}
