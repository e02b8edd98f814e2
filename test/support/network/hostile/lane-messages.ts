/** Hostile votes and certificates of the lanes of rules 7, from strangers and from a faulty seat. */
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import {
  type LaneMessage,
  signedStatementCodec,
  statementMessage,
} from '../../../../protocol/job/statement.ts';
import { ledgerValueBytesMax } from '../../../../protocol/params.ts';
import { devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { type HostilePeer, topicName } from './peer.ts';

/** The keys of a development network are public. Only one seat is misused, since only one may be faulty. */
const faultySeat = 3;
const faultyKeys = nativeKeys(devSeatSeed(faultySeat));

export const laneMessageKinds = ['votes', 'certificates'] as const;
type Subject = Pick<LaneMessage, 'job' | 'lane' | 'wave' | 'drawId' | 'base'>;

/** The lane of the newest vote or certificate that the gang has overheard. */
function latestLane({ gang, names }: HostilePeer): Subject | null {
  const topic = topicName(names, 'statements');
  for (const message of [...gang.recorded.values()].reverse()) {
    if (message.topic !== topic) continue;
    const statement = tryDecode(signedStatementCodec, new Uint8Array(message.payload))?.statement;
    const isOfLane = statement?.kind === 'vote' || statement?.kind === 'certify';
    if (!isOfLane || statement.seat === faultySeat) continue;
    const { job, lane, wave, drawId, base } = statement;
    return { job, lane, wave, drawId, base };
  }
  return null;
}

/**
 * Messages with invented claims. Half are about the latest real lane, and half about lanes of blocks that are yet
 * to come, which a node must keep.
 * @param isSigned - Whether the faulty seat signs them. The voters' signatures are always random.
 */
export function laneMessages(
  peer: HostilePeer,
  kind: (typeof laneMessageKinds)[number],
  isSigned: boolean,
): Uint8Array[] {
  const { random, pick, gang } = peer;
  const bytes = (count: number): Uint8Array => new Uint8Array(peer.bytes(count));
  const network = new Uint8Array(Buffer.from(gang.network, 'hex')) as Digest;
  const real = latestLane(peer);
  const subject = (): Subject => {
    if (real !== null && random.percent(50)) return real;
    const base = (real?.base ?? 0) + random.below(64);
    return { job: bytes(32), lane: 0, wave: 0, drawId: bytes(32), base };
  };
  const vote = (): LaneMessage => ({
    kind: 'vote',
    seat: faultySeat,
    ...subject(),
    answer: random.percent(50)
      ? { kind: 'claim', name: bytes(32), proof: bytes(32) }
      : { kind: 'abstain', class: 'timeout' },
  });
  const certificate = (): LaneMessage => ({
    kind: 'certify',
    seat: faultySeat,
    ...subject(),
    result: {
      kind: 'claim',
      claim: { laneRoot: bytes(32), valueCid: null, mapFuel: 0n },
      value: bytes(pick([0, 100, ledgerValueBytesMax])),
      voters: [faultySeat, random.below(faultySeat)].map((seat) => ({
        seat,
        signature: bytes(64),
      })),
      dissents: [],
    },
  });
  return Array.from({ length: kind === 'votes' ? 100 : 12 }, () => {
    const statement = kind === 'votes' ? vote() : certificate();
    const signature = isSigned ? faultyKeys.sign(statementMessage(statement, network)) : bytes(64);
    return signedStatementCodec.encode({ statement, signature });
  });
}
