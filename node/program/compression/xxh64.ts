/** XXH64 with the seed 0, which is the checksum of zstd. */
import { concatBytes } from '../../../protocol/bytes.ts';

const prime1 = 0x9e3779b185ebca87n;
const prime2 = 0xc2b2ae3d27d4eb4fn;
const prime3 = 0x165667b19e3779f9n;
const prime4 = 0x85ebca77c2b2ae63n;
const prime5 = 0x27d4eb2f165667c5n;
const stripeBytes = 32;

const wrap = (value: bigint): bigint => BigInt.asUintN(64, value);
const rotate = (value: bigint, bits: bigint): bigint =>
  wrap((value << bits) | (wrap(value) >> (64n - bits)));
const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Calls no other function, so that engines can compile it to 64-bit arithmetic. */
function round(state: bigint, word: bigint): bigint {
  const sum = BigInt.asUintN(64, state + word * prime2);
  return BigInt.asUintN(64, ((sum << 31n) | (sum >> 33n)) * prime1);
}

export function xxh64(): { update(bytes: Uint8Array): void; digest(): bigint } {
  const states = BigUint64Array.of(prime1 + prime2, prime2, 0n, -prime1);
  let tail: Uint8Array = new Uint8Array(0);
  let length = 0;
  return {
    update: (bytes) => {
      const all = tail.length === 0 ? bytes : concatBytes(tail, bytes);
      const view = viewOf(all);
      const end = all.length - (all.length % stripeBytes);
      for (let word = 0; word < end / 8; word++)
        states[word & 3] = round(states[word & 3]!, view.getBigUint64(word * 8, true));
      tail = Uint8Array.from(all.subarray(end));
      length += bytes.length;
    },
    digest: () => finish((length < stripeBytes ? prime5 : merge(states)) + BigInt(length), tail),
  };
}

function merge(states: BigUint64Array): bigint {
  const sum = [1n, 7n, 12n, 18n].reduce((all, bits, at) => all + rotate(states[at]!, bits), 0n);
  return states.reduce((hash, state) => wrap((hash ^ round(0n, state)) * prime1 + prime4), sum);
}

function finish(start: bigint, tail: Uint8Array): bigint {
  const view = viewOf(tail);
  let hash = start;
  let at = 0;
  for (; at + 8 <= tail.length; at += 8)
    hash = rotate(hash ^ round(0n, view.getBigUint64(at, true)), 27n) * prime1 + prime4;
  for (; at + 4 <= tail.length; at += 4)
    hash = rotate(hash ^ (BigInt(view.getUint32(at, true)) * prime1), 23n) * prime2 + prime3;
  for (; at < tail.length; at++) hash = rotate(hash ^ (BigInt(tail[at]!) * prime5), 11n) * prime1;
  hash = wrap((hash ^ (wrap(hash) >> 33n)) * prime2);
  hash = wrap((hash ^ (hash >> 29n)) * prime3);
  return hash ^ (hash >> 32n);
}
