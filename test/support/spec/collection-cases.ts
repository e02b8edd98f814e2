/** Generates reproducible values of the types that peers of collections exchange. */
import { hex } from '../../../protocol/bytes.ts';
import { charterCodec } from '../../../protocol/collections/charter.ts';
import { baseCodec, cutCodec } from '../../../protocol/collections/cut.ts';
import { refusalCodes } from '../../../protocol/collections/error.ts';
import { type PeerMessage, peerFrameCodec } from '../../../protocol/collections/message.ts';
import type { SealedEntries } from '../../../protocol/collections/seal.ts';
import { type Draw, wireType } from './wire-cases.ts';

const name = (d: Draw): string => hex(d.bytes(40));
const stamp = (d: Draw): number => d.int(Number.MAX_SAFE_INTEGER);

function seals(d: Draw): SealedEntries[] {
  const entry = () => ({
    ...{ stamp: stamp(d), key: d.text(8) },
    seen: d.many(2, () => ({ author: name(d), stamp: stamp(d) })),
    value: d.pick([null, d.text(8), d.bytes(3)]),
  });
  const items = () => d.many(3, () => (d.flag() ? entry() : d.digest()), 1);
  return d.many(2, () => ({ author: d.bytes(40), signature: d.bytes(64), items: items() }));
}

function message(d: Draw): PeerMessage {
  const prefix = name(d).slice(0, d.below(20));
  const terms = () => ({
    ...{ name: d.text(8), algebra: d.text(8), order: d.maybe(() => d.text(8)), salt: d.text(8) },
    writers: d.maybe(() => d.many(2, () => hex(d.digest()), 1)),
  });
  return d.pick<() => PeerMessage>([
    () => ({ kind: 'hello', root: d.digest(), author: name(d), wantsHello: d.flag() }),
    () => ({ kind: 'ask', prefix, hasNone: d.flag() }),
    () => ({ kind: d.flag() ? 'want' : 'names', prefix, names: d.many(3, () => name(d)) }),
    () => ({
      kind: 'parts',
      parts: d.many(3, () => ({ prefix, count: stamp(d), digest: d.digest() })),
    }),
    () => ({ kind: d.flag() ? 'entries' : 'news', sealed: seals(d) }),
    () => ({ kind: 'no', code: d.pick(refusalCodes), reason: d.text(8) }),
    () => ({ kind: 'find', name: d.text(8) }),
    () => ({ kind: 'found', name: d.text(8), definition: d.maybe(terms) }),
  ])();
}

export const replicationTypes = [
  wireType(cutCodec, (d) => ({ previous: d.maybe(() => hex(d.digest())), sealed: seals(d) })),
  wireType(peerFrameCodec, (d) => ({ version: 1, collection: d.digest(), message: message(d) })),
  wireType(baseCodec, (d) => ({ cut: stamp(d), batches: d.many(2, () => seals(d)) })),
  wireType(charterCodec, (d) => ({
    quota: d.maybe(() => stamp(d)),
    revoked: d.many(2, () => hex(d.digest())),
    granted: d.maybe(() => d.many(2, () => hex(d.digest()))),
    horizons: d.many(2, () => ({ author: name(d), all: stamp(d), recent: stamp(d) })),
    keyPages: stamp(d),
    firsts: d.many(2, () => name(d)),
    ...{ cut: stamp(d), base: hex(d.bytes(16)), basePages: stamp(d) },
  })),
];
