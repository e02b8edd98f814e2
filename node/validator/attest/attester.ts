/**
 * The part of a node that signs results for smart contracts. Consensus never waits for it.
 *
 * - The node of a client holds the *subject*, such as a receipt, in memory. It sends each validator the
 *   account's request, which has a random *ticket* for fetching the subject (`asking.ts`). The
 *   subject never becomes a blob, so no other peer or client can ask for it, and no copy remains.
 * - A validator admits the account, fetches the subject, and signs its statement (`signing.ts`). It
 *   verifies one subject at a time, in a separate process (`check.ts`).
 * - The *signer list* of an epoch is stored together with its first block. Validators sign it unasked,
 *   and all nodes fetch their signatures (`lists.ts`). `address.ts` publishes the seat's address.
 * - `row-statements.ts` uses the same stream to sign the statements of rows, for anyone.
 *
 * `wire.ts` has the messages. The rules are in spec/protocol/attestations.md.
 */

import { signedListCodec } from '../../../protocol/attest/formats.ts';
import { type EvmSigner, evmSigner } from '../../../protocol/attest/signatures.ts';
import { nextSeats, signerListAt } from '../../../protocol/attest/signer-list.ts';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { expelledKeys } from '../../../protocol/ledger/epochs/motion-store.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { statementAnswerCodec } from '../../api-schema/routes/statements.ts';
import { backoffMs, turns, wait } from '../../base/async.ts';
import { awakeTimeout } from '../../base/awake.ts';
import { attestAnswerCountMax } from '../network/limits.ts';
import { targetOf } from '../network/requests/route.ts';
import { transfer } from '../network/requests/silence.ts';
import type { AnwansiNode, Attester } from '../runtime/node-interface.ts';
import { type AttestPlugin, type NodeDeps, tell } from '../runtime/resources.ts';
import { addressKeeper } from './address.ts';
import { subjectHolder } from './asking.ts';
import { listBook, listChange } from './lists.ts';
import { statementCollector, statementSigner } from './row-statements.ts';
import { type SubjectSource, signHandler } from './signing.ts';
import { type AttestHost, attestMessageCodec, pieceBytes, seatAnswerCodec } from './wire.ts';

export type AttestSettings = {
  readonly genesis: Genesis;
  /** The seed of the seat's keys; null if the node signs nothing. */
  readonly seed: Uint8Array | null;
  /** The setting `attest_for`. Default: `anybody` for the seats of a development network, otherwise none. */
  readonly accounts?: readonly string[] | undefined;
  readonly warn: (text: string) => void;
};

/** Each sender's messages are handled this many milliseconds apart, which bounds the cost of a flood. */
const messagePauseMs = { seat: 10, stranger: 50 };
/** Waiting slows a sender down. Beyond this, messages are dropped, so that seats still find a slot. */
const strangerCountMax = attestAnswerCountMax / 2;
/** Milliseconds between rounds of the lists. The pause doubles until a new list is stored. */
const roundMs = { first: 500, most: 600_000 };
const introductionMs = 2_000;
const pieceSilenceMs = 20_000;
/** Milliseconds for fetching a request for statements, during which others of its sender wait. */
const requestMsMax = 10_000;

export function attestPlugin(settings: AttestSettings): AttestPlugin {
  const { genesis } = settings;
  // The seats of a development network have no tokens for an entry, but their seeds are public.
  const devSeats = isDevGenesis(genesis)
    ? genesis.seats.map(({ publicKey }) => hex(publicKey))
    : [];
  const devAddress = (key: Hex): Uint8Array | null =>
    devSeats.includes(key) ? evmSigner(devSeatSeed(devSeats.indexOf(key))).address : null;
  const schedule = { rounds: 0, dueMs: 0 };
  return {
    changes: (chains) =>
      chains.slice(1).flatMap((chain, at) => {
        const list = signerListAt(chains[at]!.header, chain, genesis, devAddress);
        if (list === null) return [];
        Object.assign(schedule, { rounds: 0, dueMs: 0 });
        return [listChange({ list, signatures: [] })];
      }),
    start: (deps, node) => {
      const stopping = new AbortController();
      const isDevSeat =
        deps.options.keys !== null && devSeats.includes(hex(deps.options.keys.publicKey));
      const accounts = settings.accounts ?? (isDevSeat ? ['anybody'] : []);
      const host = hostOf({ ...settings, accounts }, deps, node, stopping.signal);
      const book = listBook(host);
      const keepAddress = addressKeeper(host);
      let running: Promise<void> | null = null;
      const tick = async (): Promise<void> => {
        if (!isDevSeat) keepAddress();
        if (performance.now() < schedule.dueMs) return;
        schedule.dueMs =
          performance.now() + backoffMs(++schedule.rounds, roundMs.first, roundMs.most);
        await book.round();
      };
      const timer = setInterval(() => {
        running ??= tick()
          .catch((reason: unknown) => tell(deps, { kind: 'failed', reason, fatal: false }))
          .finally(() => (running = null));
      }, roundMs.first).unref();
      const stop = async (): Promise<void> => {
        clearInterval(timer);
        stopping.abort();
        await running;
      };
      return { ...handlers(host, book.lists), lists: book.lists, peerId: host.network.self, stop };
    },
  };
}

function hostOf(
  { genesis, seed, accounts = [], warn }: AttestSettings,
  deps: NodeDeps,
  node: AnwansiNode,
  signal: AbortSignal,
): AttestHost {
  const { network, store, options } = deps;
  let evm: EvmSigner | undefined;
  const signer = seed &&
    options.keys && { keys: options.keys, evm: () => (evm ??= evmSigner(seed)) };
  const seats: AttestHost['seats'] = async () => {
    const { final } = node.state();
    const expelled = expelledKeys(new StateCursor(final.map));
    const all = [...node.rules.seats, ...nextSeats(final, genesis)].filter(
      ({ publicKey }) => !expelled.has(hex(publicKey)),
    );
    const peers = new Map<Hex, string[]>(all.map(({ publicKey }) => [hex(publicKey), []]));
    for (const [peer, key] of await deps.peerSeats(all, introductionMs)) peers.get(key)!.push(peer);
    return peers;
  };
  return { node, network, store, signer, accounts, seats, signal, warn };
}

function handlers(
  host: AttestHost,
  lists: Attester['lists'],
): Pick<Attester, 'collect' | 'collectStatement' | 'answer'> {
  const { network } = host;
  const pieceOf: SubjectSource = async ({ holder, ticket }, index, signal) => {
    if (holder === network.self) return subjects.piece(ticket, index);
    const peer = network.peers().find((one) => targetOf(one) === holder) ?? holder;
    const message = attestMessageCodec.encode({ kind: 'piece', ticket, index });
    return transfer(network, peer, 'attest', message, {
      silenceMs: pieceSilenceMs,
      bytesMax: pieceBytes,
      signal,
    });
  };
  const sign = signHandler(host, pieceOf);
  const subjects = subjectHolder(host, sign);
  const signRows = statementSigner(host);
  const statements = statementCollector(host, signRows);
  const senders = turns();
  let strangerCount = 0;
  return {
    collect: subjects.collect,
    collectStatement: statements.collect,
    answer: async (body, seat) => {
      // Peer ids cost nothing, so all peers without a seat share one quota.
      if (seat === null && strangerCount === strangerCountMax) return new Uint8Array();
      if (seat === null) strangerCount++;
      const pauseMs = seat === null ? messagePauseMs.stranger : messagePauseMs.seat;
      await senders.exclusive(seat ?? 'other peers', () => wait(pauseMs));
      if (seat === null) strangerCount--;
      const message = attestMessageCodec.decode(body);
      if (message.kind === 'sign') return seatAnswerCodec.encode(await sign(message.request));
      if (message.kind === 'piece')
        return statements.held(message.ticket) ?? subjects.piece(message.ticket, message.index);
      if (message.kind === 'statement') {
        const fetch = () =>
          pieceOf(message, 0, AbortSignal.any([host.signal, awakeTimeout(requestMsMax)]));
        return statementAnswerCodec.encode(await signRows(seat ?? 'other peers', fetch));
      }
      const found = lists().findLast(({ list }) => list.epoch === message.epoch);
      return found === undefined ? new Uint8Array() : signedListCodec.encode(found);
    },
  };
}
