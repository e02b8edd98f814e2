/** Asks the validators for a client, and serves them the subject from memory while they work. */

import type { AttestRequest } from '../../../protocol/attest/formats.ts';
import { signerQuorum } from '../../../protocol/attest/signatures.ts';
import { type Hex, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import type { AttestBody, SeatAnswer } from '../../api-schema/routes/attestations.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import { backoffMs, wait } from '../../base/async.ts';
import { shortAnswer, transfer } from '../network/requests/silence.ts';
import type { Attester } from '../runtime/node-interface.ts';
import {
  type AttestHost,
  attestMessageCodec,
  pieceBytes,
  refusal,
  seatAnswerCodec,
} from './wire.ts';

/** Milliseconds: how long the others may take once the outcome seems clear, and how long a peer may be silent. */
const graceMs = 10_000;
const silenceMs = 10_000;
const failureCountMax = 4;
/** An unfinished subject is kept for the client's next request, so that a slow transfer continues. */
const lingerMs = 60_000;
const heldCountMax = 8;

type HeldSubject = AttestBody & {
  users: number;
  timer?: NodeJS.Timeout;
};

export type SubjectHolder = Pick<Attester, 'collect'> & {
  /** Empty for an unknown ticket. */
  readonly piece: (ticket: Uint8Array, index: number) => Uint8Array;
};

export function subjectHolder(
  host: AttestHost,
  signHere: (request: AttestRequest) => Promise<SeatAnswer>,
): SubjectHolder {
  const held = new Set<HeldSubject>();
  const drop = (one: HeldSubject): void => {
    clearTimeout(one.timer);
    held.delete(one);
  };
  const hold = (body: AttestBody): HeldSubject => {
    const same = [...held].find(
      ({ request, subject }) =>
        sameBytes(request.signature, body.request.signature) &&
        Buffer.compare(subject, body.subject) === 0,
    );
    const own = same ?? { ...body, users: 0 };
    clearTimeout(own.timer);
    own.users++;
    held.add(own);
    for (const one of held) if (held.size > heldCountMax && one.users === 0) drop(one);
    return own;
  };
  return {
    piece: (ticket, index) =>
      [...held]
        .find((one) => sameBytes(one.request.ticket, ticket))
        ?.subject.subarray(index * pieceBytes, (index + 1) * pieceBytes) ?? new Uint8Array(),
    collect: async (body, signal) => {
      const seats = await host.seats();
      const own = hold(body);
      const message = { kind: 'sign', request: body.request } as const;
      const ownKey = host.signer && hex(host.signer.keys.publicKey);
      const answers = await pollSeats(
        [...seats.keys()],
        AbortSignal.any([signal, host.signal]),
        async (key, failures, stop) => {
          if (key === ownKey) return signHere(body.request);
          const peers = (failures === 0 ? seats : await host.seats()).get(key)!;
          const limits = { ...shortAnswer(silenceMs, stop), bytesMax: seatAnswerCodec.bytesMax };
          const peer = peers[failures % peers.length];
          if (peer === undefined) throw new Error('the seat is not connected');
          return seatAnswerCodec.decode(
            await transfer(
              host.network,
              peer,
              'attest',
              attestMessageCodec.encode(message),
              limits,
            ),
          );
        },
      );
      if (--own.users === 0) {
        if (answers.some(({ answer }) => answer.kind === 'waiting'))
          own.timer = setTimeout(() => drop(own), lingerMs).unref();
        else drop(own);
      }
      return answers;
    },
  };
}

/** Asks each seat until it has answered, or the time is up. Never rejects. */
async function pollSeats(
  keys: readonly Hex[],
  given: AbortSignal,
  ask: (key: Hex, failures: number, signal: AbortSignal) => Promise<SeatAnswer>,
): ReturnType<Attester['collect']> {
  const enough = new AbortController();
  const signal = AbortSignal.any([given, enough.signal]);
  const timers = [setTimeout(() => enough.abort(), workMsMax)];
  const quorum = signerQuorum(keys.length);
  const untilClear = { signed: quorum, refused: keys.length - quorum + 1, waiting: Infinity };
  const answerOf = async (key: Hex): Promise<SeatAnswer> => {
    for (let round = 1, failures = 0; !signal.aborted; round++) {
      if (failures === failureCountMax) return refusal('ATTEST_UNAVAILABLE', 'it is offline');
      const answer = await ask(key, failures, signal).catch(() => null);
      if (answer === null) failures++;
      if (answer !== null && answer.kind !== 'waiting') return answer;
      await wait(backoffMs(round, 100, 500), signal).catch(() => undefined);
    }
    return { kind: 'waiting' };
  };
  const answers = await Promise.all(
    keys.map(async (key) => {
      const answer = await answerOf(key);
      if (--untilClear[answer.kind] === 0) timers.push(setTimeout(() => enough.abort(), graceMs));
      return { key: unhex(key)!, answer };
    }),
  );
  timers.forEach(clearTimeout);
  return answers;
}
