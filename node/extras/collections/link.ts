/** A connection to another peer: length-prefixed messages over any pair of byte streams. */
import { concatBytes } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import {
  compareOffer,
  type PeerMessage,
  peerFrameCodec,
} from '../../../protocol/collections/message.ts';
import { writeUint32, zeroDigest } from '../../../protocol/crypto/hash.ts';

/** A two-way byte stream over which peers replicate. */
export type ByteDuplex = {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<Uint8Array>;
};

/**
 * Send queue sizes above which news, and then all messages, are dropped. Reconciliation recovers them.
 */
const newsBytesMax = 4 * 1024 * 1024;
const queuedBytesMax = 32 * 1024 * 1024;

export function frameOf(collection: Uint8Array, message: PeerMessage): Uint8Array {
  const frame = concatBytes(
    new Uint8Array(4),
    peerFrameCodec.encode({ version: 1, collection, message }),
  );
  writeUint32(frame, 0, frame.length - 4);
  return frame;
}

export class PeerLink {
  /** Timer ticks since bytes were last received. */
  silentTicks = 0;
  /** Whether the peer has sent `compareOffer`. */
  canCompare = false;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;
  readonly #share: () => number;
  #queuedBytes = 0;

  /** @param share - Returns this link's share of the peer's memory cap, in unsent bytes. */
  constructor({ readable, writable }: ByteDuplex, share: () => number = () => Infinity) {
    this.#share = share;
    this.#reader = readable.getReader();
    this.#writer = writable.getWriter();
    this.send(zeroDigest, { kind: 'find', name: compareOffer });
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Never blocks, because two peers that both wait to write would never read. */
  send(collection: Uint8Array, message: PeerMessage, encoded?: Uint8Array): void {
    const isNews = message.kind === 'news';
    if (this.#queuedBytes > (isNews ? newsBytesMax : queuedBytesMax)) return;
    if (this.#queuedBytes > 0 && this.#queuedBytes > this.#share() / (isNews ? 2 : 1)) return;
    const frame = encoded ?? frameOf(collection, message);
    // Add the queue's memory overhead per frame, which matters for short frames.
    const bytes = frame.length + 512;
    this.#queuedBytes += bytes;
    this.#writer.write(frame).then(
      () => (this.#queuedBytes -= bytes),
      () => this.close(),
    );
  }

  /** @throws CodecError; any error of the stream */
  async *frames(): AsyncGenerator<ReturnType<typeof peerFrameCodec.decode>> {
    const { bytesMax } = peerFrameCodec;
    const head = new Uint8Array(4);
    let target = head;
    let filled = 0;
    for (let read = await this.#reader.read(); !read.done; read = await this.#reader.read()) {
      this.silentTicks = 0;
      for (let at = 0; at < read.value.length; ) {
        const piece = read.value.subarray(at, at + target.length - filled);
        target.set(piece, filled);
        at += piece.length;
        filled += piece.length;
        if (filled < target.length) break;
        filled = 0;
        if (target === head) {
          const bytes = new DataView(head.buffer).getUint32(0);
          if (bytes > bytesMax) throw new CodecError({ code: 'CODEC_TOO_LONG', bytes, bytesMax });
          target = new Uint8Array(bytes);
        } else {
          const frame = peerFrameCodec.decode(target);
          if (frame.message.kind === 'find' && frame.message.name === compareOffer)
            this.canCompare = true;
          else yield frame;
          target = head;
        }
      }
    }
  }

  close(): void {
    this.#reader.cancel().catch(() => {});
    this.#writer.abort().catch(() => {});
  }
}
