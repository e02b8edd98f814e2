/** The formats of places: where the items of a job lie, and what nodes tell each other of that. */
import { mark } from '../../protocol/assert.ts';
import { codec, tryDecode } from '../../protocol/codec/codec.ts';
import {
  bool,
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  oneOf,
  struct,
  text,
  uint,
} from '../../protocol/codec/schema.ts';
import { cidBytes, digestBytes, itemBytesMax } from '../../protocol/params.ts';
import type { StoredPlace } from '../ports.ts';

/** Places of one page; the last page has the rest. A lane holds only a few pages. */
export const pagePlaceCount = 1_024;
/** Bytes of a name: a key of S3 has at most 1,024. */
export const urlBytesMax = 2_048;
/** Bytes of a range: what does not shrink when it is packed grows a little. */
export const rangeBytesMax = itemBytesMax + itemBytesMax / 64;
const headBytesMax = 4_096;
/** Bytes of one place in a page, with its name. */
export const placeBytesMax = urlBytesMax + headBytesMax + 64;

const pageCodec = codec(
  'page of places',
  pagePlaceCount * placeBytesMax,
  struct({
    urls: list(text(urlBytesMax), pagePlaceCount),
    places: list(
      nullable(
        struct({
          object: uint(pagePlaceCount - 1),
          start: uint(2 ** 48 - 1),
          bytes: uint(rangeBytesMax),
          plainBytes: nullable(uint(itemBytesMax)),
          head: bytesUpTo(headBytesMax),
        }),
      ),
      pagePlaceCount,
      1,
    ),
  }),
);

/**
 * The pages of places, one after another.
 * @throws CodecError
 * @see spec/protocol/network.md W56
 */
export function* encodePlaces(
  all: readonly (StoredPlace | null)[],
): Generator<Uint8Array, void, undefined> {
  for (let first = 0; first < all.length; first += pagePlaceCount) {
    const numbers = new Map<string, number>();
    const places = all.slice(first, first + pagePlaceCount).map((place) => {
      if (place === null) return null;
      const { url, start, bytes, plainBytes, head } = place;
      if (!numbers.has(url)) numbers.set(url, numbers.size);
      return { object: numbers.get(url)!, start, bytes, plainBytes, head };
    });
    yield pageCodec.encode({ urls: [...numbers.keys()], places });
  }
}

/** Null unless the bytes are a page of so many places. */
export function decodePlaces(bytes: Uint8Array, count: number): (StoredPlace | null)[] | null {
  mark('W56');
  const page = tryDecode(pageCodec, bytes);
  if (page?.places.length !== count) return null;
  const places: (StoredPlace | null)[] = [];
  for (const entry of page.places) {
    if (entry === null) {
      places.push(null);
      continue;
    }
    const { object, ...range } = entry;
    const url = page.urls[object];
    if (url === undefined || placedBytes(range) > itemBytesMax) return null;
    places.push({ url, ...range });
  }
  return places;
}

/** Bytes of the item at a place. */
export function placedBytes({ head, plainBytes, bytes }: Omit<StoredPlace, 'url'>): number {
  return head.length + (plainBytes ?? bytes);
}

/**
 * Why a seat could not read an object, as far as peers may know. An object that is missing counts
 * as changed: else whoever gives wrong places could find out which objects exist.
 */
export const storeCauses = ['not-allowed', 'denied', 'unreachable', 'changed'] as const;
export type StoreCause = (typeof storeCauses)[number];

export const placesRequestCodec = codec(
  'request for places',
  64,
  struct({ job: fixedBytes(digestBytes) }),
);

export const placesAnswerCodec = codec(
  'answer about places',
  4 * urlBytesMax,
  struct({
    /** The job was submitted to the node that answers: without places, it has none. */
    isOrigin: bool,
    places: nullable(fixedBytes(cidBytes)),
    failure: nullable(struct({ cause: oneOf(storeCauses), url: text(urlBytesMax) })),
  }),
);
