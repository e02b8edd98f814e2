/**
 * A connection to a validator that gives its owner every layer to write to.
 *
 * It uses libp2p only for TCP and the Noise handshake. Yamux and multistream are written out here,
 * because the libraries would refuse to break their rules.
 */
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type {
  ConnectionEncrypter,
  MessageStream,
  MultiaddrConnection,
  PrivateKey,
} from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { tcp } from '@libp2p/tcp';
import { lpStream } from '@libp2p/utils';
import { multiaddr } from '@multiformats/multiaddr';
import { wait } from '../../../../node/base/async.ts';
import { withSodiumCipher } from '../../../../node/validator/network/patches/noise-cipher.ts';
import { withGate } from '../../../../node/validator/network/peers/closed.ts';

export const frameType = { data: 0, window: 1, ping: 2, goAway: 3 } as const;
export const flag = { syn: 1, ack: 2, fin: 4, reset: 8 } as const;
export const gossipProtocol = '/meshsub/1.2.0';
export const identifyProtocol = '/ipfs/id/1.0.0';

const headerBytes = 12;
const dataBytesMax = 60_000;
const unsentBytesMax = 256 * 1024;
/** Longer than a validator waits for a handshake, so that the validator decides. */
const answerMsMax = 6_000;

export function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return Buffer.of(...bytes, rest);
}

export const framed = (body: Uint8Array): Buffer => Buffer.concat([varint(body.length), body]);
export const line = (text: string): Buffer => framed(Buffer.from(`${text}\n`));
export const multistream: Buffer = line('/multistream/1.0.0');

export function yamuxHeader(type: number, flags: number, stream: number, length: number): Buffer {
  const header = Buffer.alloc(headerBytes);
  header[1] = type;
  header.writeUInt16BE(flags, 2);
  header.writeUInt32BE(stream, 4);
  header.writeUInt32BE(length, 8);
  return header;
}

/** One layer of a connection, or one stream. */
export type Channel = {
  /** Resolves when there is room for more. @param pieceBytes - The size of the layer's own pieces. */
  readonly write: (bytes: Uint8Array, pieceBytes?: number) => Promise<void>;
  readonly isOpen: () => boolean;
  readonly close: () => void;
};

export type RawSocket = Channel & { readonly raw: MultiaddrConnection; readonly socket: Socket };

const noop = (): void => undefined;
const log = Object.assign(() => undefined, { error: noop, trace: noop, newScope: () => log });
const logger = { forComponent: (): unknown => log };

/** @param from - The loopback address to connect from. */
export async function openSocket(port: number, from: string): Promise<RawSocket> {
  const transport = tcp({ dialOpts: { localAddress: from } as never })({ logger } as never);
  const raw = (await transport.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`), {
    upgrader: { upgradeOutbound: async (connection: unknown) => connection } as never,
    signal: AbortSignal.timeout(answerMsMax),
  })) as unknown as MultiaddrConnection & { readonly socket: Socket };
  const { socket } = raw;
  const isOpen = (): boolean => !socket.destroyed && socket.writable;
  const write: Channel['write'] = async (bytes, pieceBytes = bytes.length) => {
    for (const piece of pieces(bytes, pieceBytes)) {
      if (!isOpen()) break;
      socket.write(piece);
      await nextTurn();
    }
    const endMs = performance.now() + answerMsMax;
    while (isOpen() && socket.writableLength > unsentBytesMax) {
      if (performance.now() > endMs) socket.resetAndDestroy();
      await wait(10);
    }
    await nextTurn();
  };
  return { raw, socket, write, isOpen, close: () => raw.abort(new Error('done')) };
}

function* pieces(bytes: Uint8Array, pieceBytes: number): Iterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

export type Handshake = {
  readonly key: PrivateKey;
  /** The id of a closed network. */
  readonly closed: Uint8Array | null;
  /** Stops after Noise, where a closed network expects the frames of its gate. */
  readonly skipsGate?: boolean;
};

export const encrypterName = (isClosed: boolean): string =>
  isClosed ? '/anwansi/closed/1' : '/noise';

export type SecuredSocket = Channel & {
  readonly plain: RawSocket;
  readonly secured: MessageStream;
};

export async function secure(plain: RawSocket, handshake: Handshake): Promise<SecuredSocket> {
  const { key: privateKey, closed, skipsGate = false } = handshake;
  const signal = AbortSignal.timeout(answerMsMax);
  const lines = lpStream(plain.raw);
  plain.socket.write(Buffer.concat([multistream, line(encrypterName(closed !== null))]));
  await lines.read({ signal });
  await lines.read({ signal });
  const make = withSodiumCipher(noise()) as (components: unknown) => ConnectionEncrypter;
  const gate = { keys: null, roleOf: () => 'member' as const, seats: () => [], learnSeats: noop };
  const gated =
    closed === null || skipsGate ? make : withGate(make, { gate, network: closed, refused: noop });
  const upgrader = { getStreamMuxers: () => new Map([['/yamux/1.0.0', {}]]) };
  const components = { privateKey, peerId: peerIdFromPrivateKey(privateKey), logger, upgrader };
  const { connection } = await gated(components).secureOutbound(lines.unwrap(), { signal });
  const cipher = connection as unknown as {
    encrypt: (bytes: Uint8Array) => { subarray: () => Uint8Array };
  };
  const write: Channel['write'] = (bytes, pieceBytes = bytes.length) =>
    plain.write(
      Buffer.concat([...pieces(bytes, pieceBytes)].map((one) => cipher.encrypt(one).subarray())),
    );
  return { plain, secured: connection, write, isOpen: plain.isOpen, close: plain.close };
}

export type MuxedChannel = Channel & {
  /** Sends the end of the stream. */
  readonly end: () => void;
  /** The next length-prefixed frame, or null after the end of the stream or a timeout. */
  readonly read: () => Promise<Buffer | null>;
  onFrame: (frame: Buffer) => void;
  /** If false, the validator gets no more flow control credit on this stream. */
  grantsCredit: boolean;
};

export type Link = SecuredSocket & {
  /** Opens a stream, and negotiates a protocol unless it is null. @throws if the validator refuses */
  readonly open: (protocol: string | null) => Promise<MuxedChannel>;
  readonly newStreamId: () => number;
};

type Receiver = { readonly take: (data: Buffer) => void; readonly end: () => void };

/** @param onStream - Gets each stream that the validator opens, after agreeing to its protocol. */
export function multiplex(
  socket: SecuredSocket,
  onStream: (protocol: string, stream: MuxedChannel) => void,
): Link {
  const receivers = new Map<number, Receiver>();
  const send = (type: number, flags: number, id: number, length = 0): void =>
    void socket.write(yamuxHeader(type, flags, id, length));
  let lastId = -1;
  const newStreamId = (): number => (lastId += 2);

  const newStream = (id: number, flags: number): MuxedChannel => {
    const unread: Buffer[] = [];
    let wake = noop;
    let hasEnded = false;
    const isOpen = (): boolean => receivers.has(id) && socket.isOpen();
    const stream: MuxedChannel = {
      isOpen,
      grantsCredit: true,
      write: (bytes, pieceBytes = dataBytesMax) => {
        const frames = [...pieces(bytes, pieceBytes)].flatMap((piece) => [
          yamuxHeader(frameType.data, 0, id, piece.length),
          piece,
        ]);
        return socket.write(Buffer.concat(frames));
      },
      end: () => send(frameType.window, flag.fin, id),
      close: () => {
        if (receivers.delete(id)) send(frameType.window, flag.reset, id);
      },
      onFrame: (frame) => {
        if (unread.length < 4) unread.push(frame);
        wake();
      },
      read: async () => {
        if (unread.length === 0 && !hasEnded) {
          const { promise, resolve } = Promise.withResolvers<void>();
          const timer = setTimeout(resolve, answerMsMax);
          wake = resolve;
          await promise;
          clearTimeout(timer);
        }
        return unread.shift() ?? null;
      },
    };
    const split = frameSplitter((frame) => stream.onFrame(frame));
    let owedBytes = 0;
    receivers.set(id, {
      take: (data) => {
        split(data);
        owedBytes += data.length;
        if (!stream.grantsCredit || owedBytes < dataBytesMax) return;
        send(frameType.window, 0, id, owedBytes);
        owedBytes = 0;
      },
      end: () => {
        hasEnded = true;
        wake();
      },
    });
    send(frameType.window, flags, id);
    return stream;
  };

  const accept = (id: number): void => {
    const stream = newStream(id, flag.ack);
    stream.onFrame = (frame) => {
      void stream.write(framed(frame));
      if (framed(frame).equals(multistream)) return;
      stream.onFrame = noop;
      onStream(frame.toString().trim(), stream);
    };
  };

  let buffer = Buffer.alloc(0);
  socket.secured.addEventListener('message', ({ data }) => {
    buffer = Buffer.concat([buffer, data.subarray()]);
    while (buffer.length >= headerBytes) {
      const type = buffer[1];
      const flags = buffer.readUInt16BE(2);
      const id = buffer.readUInt32BE(4);
      const length = buffer.readUInt32BE(8);
      const end = headerBytes + (type === frameType.data ? length : 0);
      if (buffer.length < end) return;
      const body = buffer.subarray(headerBytes, end);
      buffer = buffer.subarray(end);
      if (type === frameType.ping && flags === flag.syn) send(type, flag.ack, 0, length);
      if (id === 0) continue;
      if (flags & flag.syn) accept(id);
      if (body.length > 0) receivers.get(id)?.take(body);
      if (flags & (flag.reset | flag.fin)) receivers.get(id)?.end();
      if (flags & flag.reset) receivers.delete(id);
    }
  });
  socket.plain.socket.once('close', () => {
    for (const { end } of receivers.values()) end();
  });

  const open: Link['open'] = async (protocol) => {
    const stream = newStream(newStreamId(), flag.syn);
    if (protocol === null) return stream;
    await stream.write(Buffer.concat([multistream, line(protocol)]));
    const echo = (await stream.read()) && (await stream.read());
    if (echo?.toString() === `${protocol}\n`) return stream;
    stream.close();
    throw new Error(`${protocol} was refused`);
  };
  return { ...socket, open, newStreamId };
}

/** Cuts a stream into frames that have a varint prefix. */
function frameSplitter(onFrame: (frame: Buffer) => void): (data: Buffer) => void {
  let parts: Buffer[] = [];
  let missingBytes = 0;
  return (data) => {
    parts.push(data);
    missingBytes -= data.length;
    if (missingBytes > 0) return;
    let rest = Buffer.concat(parts);
    for (;;) {
      const prefixBytes = rest.findIndex((byte) => byte < 128) + 1;
      const digits = rest.subarray(0, prefixBytes);
      const end = prefixBytes + digits.reduceRight((sum, byte) => sum * 128 + (byte & 127), 0);
      missingBytes = end - rest.length;
      if (prefixBytes === 0 || missingBytes > 0) break;
      onFrame(rest.subarray(prefixBytes, end));
      rest = rest.subarray(end);
    }
    parts = [rest];
  };
}
