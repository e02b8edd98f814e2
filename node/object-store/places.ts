/**
 * The formats of *places* (the store locations of a job's items), and the messages that exchange them.
 */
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
import type { StoredPlace } from '../base/interfaces.ts';

/** Places per page; the last page has the remainder. A lane holds only a few pages in memory. */
export const pagePlaceCount = 1_024;
/** Maximum bytes of a name. An S3 key has at most 1,024. */
export const urlBytesMax = 2_048;
/** Maximum bytes of a range. Incompressible data grows slightly when it is compressed. */
export const rangeBytesMax = itemBytesMax + itemBytesMax / 64;
export const headBytesMax = 4_096;
/** Maximum bytes of one place in a page, including its name. */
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
 * Encodes places, yielding one page at a time.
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

/** Returns null unless the bytes are a valid page of `count` places. */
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

/** The size of the item at a place, in bytes. */
export function placedBytes({ head, plainBytes, bytes }: Omit<StoredPlace, 'url'>): number {
  return head.length + (plainBytes ?? bytes);
}

/**
 * Why a seat could not read an object, as reported to peers. A missing object is reported as changed,
 * because otherwise a peer could supply false places to find out which objects exist.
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
    /** The job was submitted to the answering node, so if that node has no places, the job has none. */
    isOrigin: bool,
    places: nullable(fixedBytes(cidBytes)),
    failure: nullable(struct({ cause: oneOf(storeCauses), url: text(urlBytesMax) })),
  }),
);
