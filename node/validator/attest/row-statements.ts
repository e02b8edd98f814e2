/**
 * Signs statements of rows, and collects the signatures of the other seats for a client.
 *
 * Anyone may ask, because a request contains the rows that it has signed. A request is larger than a
 * message, so a seat fetches it from the client's node, with a ticket.
 */

import { randomBytes } from 'node:crypto';
import { mark } from '../../../protocol/assert.ts';
import { ticketBytes } from '../../../protocol/attest/formats.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import type { Header } from '../../../protocol/ledger/header.ts';
import { recent } from '../../../protocol/lru.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { verifyMapProof } from '../../../protocol/merkle/proof.ts';
import type { DatedEntry } from '../../../protocol/receipt/table/rows-proof.ts';
import {
  claimMessage,
  decodeStatementRequest,
  deriveClaim,
} from '../../../protocol/receipt/table/statement.ts';
import { workMsMax } from '../../api-schema/routes/declaration.ts';
import {
  type StatementAnswer,
  type StatementAnswers,
  statementAnswerCodec,
} from '../../api-schema/routes/statements.ts';
import { limit, poll, turns, wait } from '../../base/async.ts';
import { awakeMs } from '../../base/awake.ts';
import { plainText } from '../../base/text.ts';
import { shortAnswer, transfer } from '../network/requests/silence.ts';
import { ownHeader } from './check.ts';
import { type AttestHost, attestMessageCodec } from './wire.ts';

/** After each request, a validator rests this many times as long as the request took. */
const restFactor = 3;
/** The requests that can wait: of each seat, of all other peers together, and of this node's clients. */
const waitingCountMax = 8;
/** Milliseconds that a seat may be silent, and that it waits for a block that the client's node already has. */
const silenceMs = 15_000;
const behindMsMax = 200;
const headerCountMax = 64;

function refused(reason: string, isTransient = false): StatementAnswer {
  return { kind: 'refused', reason: plainText(reason, 200).toWellFormed(), isTransient };
}

export type StatementSigner = (
  sender: string,
  fetch: () => Promise<Uint8Array>,
) => Promise<StatementAnswer>;

/** @see spec/protocol/statements.md Z95 */
export function statementSigner(
  host: Pick<AttestHost, 'node' | 'signer' | 'signal'>,
): StatementSigner {
  const { node, signer, signal } = host;
  const headers = recent<Header>(headerCountMax);
  const waiting = new Map<string, number>();
  const senders = turns();
  const inTurn = limit(1);
  let restedMs = 0;

  const paced = <T>(work: () => Promise<T>): Promise<T> =>
    inTurn(signal, async () => {
      if (restedMs > awakeMs()) await wait(restedMs - awakeMs(), signal);
      const startMs = awakeMs();
      try {
        return await work();
      } finally {
        restedMs = awakeMs() + restFactor * (awakeMs() - startMs);
      }
    });

  const sign = async (bytes: Uint8Array): Promise<StatementAnswer> => {
    mark('Z95');
    const request = decodeStatementRequest(bytes);
    const { network, seatSet } = node.rules;
    if (!sameBytes(request.claim.seatSet, seatSet))
      return refused('the validators have just changed', true);
    const latest = Math.max(...request.entries.map(({ height }) => height));
    const isFinal = async () => latest <= node.state().final.header.height || undefined;
    if (!(await poll(isFinal, { intervalMs: 10, timeoutMs: behindMsMax, signal })))
      return refused(`it has not reached block ${latest}`, true);
    return paced(async () => {
      const entries: DatedEntry[] = [];
      for (const { height, key, value, mapProof } of request.entries) {
        const header = headers.get(`${height}`) ?? (await ownHeader(host, height));
        headers.set(`${height}`, header);
        if (!verifyMapProof(header.stateRoot, key, value, mapProof))
          return refused(`block ${height} of the proof is not in its chain`);
        entries.push({ network, key, value, timeMs: header.timeMs });
      }
      const { value, because } = deriveClaim(request.claim.version, request, entries);
      if (value === null) return refused(because);
      const claim = { ...value.claim, seatSet, root: listRoot(value.leaves) };
      return { kind: 'signed', signature: signer!.keys.sign(claimMessage(network, claim)) };
    });
  };

  return async (sender, fetch) => {
    if (signer === null) return refused('it has no seat');
    const count = waiting.get(sender) ?? 0;
    if (count === waitingCountMax) return refused('it is busy', true);
    waiting.set(sender, count + 1);
    try {
      return await senders.exclusive(sender, async () => sign(await fetch()));
    } catch (error) {
      return error instanceof ProtocolError
        ? refused(error.message)
        : refused('it could not fetch the request', true);
    } finally {
      waiting.set(sender, waiting.get(sender)! - 1);
    }
  };
}

export type StatementCollector = {
  /** Resolves as soon as a quorum of the current seats has signed, or all have answered. */
  readonly collect: (request: Uint8Array, signal: AbortSignal) => Promise<StatementAnswers>;
  readonly held: (ticket: Uint8Array) => Uint8Array | undefined;
};

export function statementCollector(
  host: AttestHost,
  signHere: StatementSigner,
): StatementCollector {
  const { node, network, signer } = host;
  const held = new Map<string, Uint8Array>();

  const ask = async (
    peers: readonly string[],
    message: Uint8Array,
    signal: AbortSignal,
  ): Promise<StatementAnswer> => {
    const limits = { ...shortAnswer(silenceMs, signal), bytesMax: statementAnswerCodec.bytesMax };
    for (const peer of peers) {
      const answer = await transfer(network, peer, 'attest', message, limits)
        .then(statementAnswerCodec.decode)
        .catch(() => null);
      if (answer !== null) return answer;
    }
    return refused(peers.length === 0 ? 'it is not connected' : 'it does not respond');
  };

  const collect: StatementCollector['collect'] = async (request, given) => {
    const { seats, suite, network: id } = node.rules;
    const signed = claimMessage(id, decodeStatementRequest(request).claim);
    const ticket = new Uint8Array(randomBytes(ticketBytes));
    const message = attestMessageCodec.encode({ kind: 'statement', holder: network.self, ticket });
    const peers = await host.seats();
    const signal = AbortSignal.any([given, host.signal, AbortSignal.timeout(workMsMax)]);
    const answers: StatementAnswers[number][] = [];
    const { promise, resolve } = Promise.withResolvers<void>();
    held.set(hex(ticket), request);
    const asked = seats.map(async ({ publicKey: key }, seat) => {
      const answer = await (signer && sameBytes(key, signer.keys.publicKey)
        ? signHere('this node', async () => request)
        : ask(peers.get(hex(key)) ?? [], message, signal));
      const isWrong = answer.kind === 'signed' && !suite.verify(key, signed, answer.signature);
      answers.push({
        seat,
        key,
        answer: isWrong ? refused('it has signed something else') : answer,
      });
      if (answers.filter((one) => one.answer.kind === 'signed').length === quorum(seats.length))
        resolve();
    });
    await Promise.race([promise, Promise.all(asked)]).finally(() => held.delete(hex(ticket)));
    return answers.toSorted((a, b) => a.seat - b.seat);
  };
  return { collect, held: (ticket) => held.get(hex(ticket)) };
}
