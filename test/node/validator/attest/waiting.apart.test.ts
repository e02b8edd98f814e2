// Goal: slow, absent or flooding peers delay an attestation only within limits, and no subject stays behind.
// Method: scripted peers in virtual time.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { SeatAnswer } from '../../../../node/api-schema/routes/attestations.ts';
import { workMsMax } from '../../../../node/api-schema/routes/declaration.ts';
import { subjectHolder } from '../../../../node/validator/attest/asking.ts';
import { attestPlugin } from '../../../../node/validator/attest/attester.ts';
import {
  attestMessageCodec,
  refusal,
  seatAnswerCodec,
} from '../../../../node/validator/attest/wire.ts';
import { attestAnswerCountMax } from '../../../../node/validator/network/limits.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { fakeWorld } from '../../../support/ledger/world.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const bytes = (length: number, value = 1) => new Uint8Array(length).fill(value);
const request = {
  account: bytes(32),
  subject: bytes(32),
  job: null,
  holder: 'self',
  ticket: bytes(32),
  signature: bytes(64),
};
const subject = bytes(5);

/** A peer's name is its answer. All other peers are offline. */
const answers: Record<string, SeatAnswer> = {
  signed: {
    kind: 'signed',
    signatures: {
      key: bytes(32),
      evm: { address: bytes(20), signature: bytes(65) },
      dsse: bytes(64),
    },
  },
  refused: refusal('ATTEST_ACCOUNT', 'not listed'),
  waiting: { kind: 'waiting' },
};

/** Seats are separated by spaces, and the peers that lead to one seat by commas. */
function collect(seats: string) {
  const { signal } = new AbortController();
  const host = {
    signal,
    signer: null,
    seats: async () =>
      new Map(seats.split(' ').map((peers, at) => [hex(bytes(32, at)), peers.split(',')])),
    network: {
      request: async (peer: string) =>
        peer in answers
          ? seatAnswerCodec.encode(answers[peer]!)
          : Promise.reject(new Error('offline')),
    },
  };
  const holder = subjectHolder(host as never, vi.fn());
  let outcome: string | null = null;
  void holder.collect({ request, subject } as never, signal).then((all) => {
    outcome = all.map(({ answer }) => answer.kind).join(' ');
  });
  const after = (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => outcome);
  return { after, served: (ticket = request.ticket) => holder.piece(ticket, 0) };
}

test.each([
  ['signed signed signed waiting', 10_000],
  ['refused refused waiting waiting', 10_000],
  ['signed signed refused waiting', workMsMax],
])('with the answers %s, the node waits for %i ms', async (seats, ms) => {
  const { after } = collect(seats);
  expect(await after(ms - 1)).toBeNull();
  expect(await after(1)).toBe(seats);
});

test('every path to a seat is tried, and the subject is dropped when all have answered', async () => {
  const { after, served } = collect('signed offline,signed signed offline');
  expect(await after(5_000)).toBe('signed signed signed refused');
  expect(served()).toHaveLength(0);
});

test('a slow seat can fetch the subject for another minute, but only with the ticket', async () => {
  const { after, served } = collect('signed signed signed waiting');
  await after(69_999);
  expect(served()).toEqual(subject);
  expect(served(bytes(32, 2))).toHaveLength(0);
  await after(1);
  expect(served()).toHaveLength(0);
});

test('strangers can occupy only half of the slots, and do not delay a seat', async () => {
  const { genesis, rules } = fakeWorld(4);
  const plugin = attestPlugin({ genesis, seed: null, warn: vi.fn() });
  const attester = plugin.start(
    { options: { keys: null }, network: {} } as never,
    { rules } as never,
  );
  const message = attestMessageCodec.encode({ kind: 'list', epoch: 0 });
  const strangerDone = vi.fn();
  const seatDone = vi.fn();
  for (let sent = 0; sent < attestAnswerCountMax; sent++)
    void attester.answer(message, null).then(strangerDone);
  void attester.answer(message, hex(bytes(32))).then(seatDone);
  await vi.advanceTimersByTimeAsync(10);
  expect(seatDone).toHaveBeenCalledOnce();
  expect(strangerDone).toHaveBeenCalledTimes(attestAnswerCountMax / 2);
  await vi.advanceTimersByTimeAsync(200);
  expect(strangerDone).toHaveBeenCalledTimes(attestAnswerCountMax / 2 + 4);
  await attester.stop();
});
