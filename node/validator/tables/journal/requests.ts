/** The requests by which a node copies entries from the journals of its peers. It verifies every answer. */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, sameBytes } from '../../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import { addressShape } from '../../../../protocol/codec/common.ts';
import { type ShapeOf, struct, uint, union } from '../../../../protocol/codec/schema.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { tableKeys, transitionCodec } from '../../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../../protocol/lru.ts';
import type { Cid } from '../../../../protocol/merkle/blob.ts';
import { auditStateProof, type ProvedEntry } from '../../../../protocol/receipt/state/audit.ts';
import { issueTableProof, tableProofCodec } from '../../../../protocol/receipt/table/proof.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../../protocol/receipt/trust/trust.ts';
import { cidShape, countShape, roundBytesMax } from '../../../../protocol/table/encoding/rounds.ts';
import { orderProofsCodec, provedOrderKeys } from '../../../api-schema/order-proofs.ts';
import { turns } from '../../../base/async.ts';
import { awakeMs } from '../../../base/awake.ts';
import type { Network } from '../../../base/interfaces.ts';
import { isSilentPeer, shortAnswer, transfer } from '../../network/requests/silence.ts';
import { nameAs } from '../../storage/blobs/blob-files.ts';
import { type Evidence, lacksOrders, type WantedContent } from './entries.ts';
import type { TableJournal } from './journal.ts';

/** The first byte of each request in the `blob` protocol. */
const journalMark = 10;
/** Inputs and programs are sent in pieces of this size. A shorter piece is the last. */
const pieceBytes = 1024 * 1024;
const silenceMs = 5_000;
/** A peer that has failed or lied is left out for this multiple of the time that it has wasted. */
const penaltyFactor = 10;
const peerCountMax = 1_024;

const entryFields = { table: addressShape, number: countShape };
const offset = uint(roundBytesMax);
const requestShape = union({
  record: struct(entryFields),
  input: struct({ ...entryFields, offset }),
  program: struct({ cid: cidShape, offset }),
});
type JournalRequest = ShapeOf<typeof requestShape>;
export const journalRequestCodec = codec('request for a journal', 128, requestShape);

export const isJournalRequest = (body: Uint8Array): boolean => body[0] === journalMark;

/**
 * An empty answer means that the journal lacks it. Answers take turns, because any peer may ask.
 * @throws CodecError
 * @see spec/protocol/storage.md B49
 */
export function journalAnswerer(journal: TableJournal): (body: Uint8Array) => Promise<Uint8Array> {
  const { exclusive } = turns();
  const answer = async (request: JournalRequest): Promise<Uint8Array | null | undefined> => {
    mark('B49');
    if (request.kind === 'record') {
      const number = await journal.nextRecord(request.table, request.number);
      const proofs = number === null ? null : await journal.proofs(request.table, number);
      return proofs && orderProofsCodec.encode(proofs);
    }
    const end = request.offset + pieceBytes;
    return request.kind === 'input'
      ? journal.inputPiece(request.table, request.number, request.offset, end)
      : (await journal.program(request.cid))?.slice(request.offset, end);
  };
  return (body) =>
    exclusive('', async () => {
      return (await answer(journalRequestCodec.decode(body.subarray(1)))) ?? new Uint8Array(0);
    });
}

type SendRequest = (request: JournalRequest) => Promise<Uint8Array>;
type PeerVerdict = 'enough' | 'lacking' | 'invalid';

export type PeerJournalsDeps = {
  readonly network: Pick<Network, 'peers' | 'request' | 'line'>;
  /** The genesis rules. */
  readonly rules: LedgerRules;
  /** The hash of the node's own final block at a height, if it has that. */
  readonly blockHash: (height: number) => Promise<Uint8Array | null>;
  readonly signal: AbortSignal;
};

/** Asks one peer after another, beginning with the last one that helped. */
export class PeerJournals {
  readonly #deps: PeerJournalsDeps;
  readonly #leftOutUntilMs = recent<number>(peerCountMax);
  #helpful: string | null = null;
  #trust: Trust | undefined;

  constructor(deps: PeerJournalsDeps) {
    this.#deps = deps;
  }

  /** The first record from this number on that any peer has, with the proofs of its orders if possible. */
  async evidence(table: Uint8Array, number: number): Promise<Evidence | null> {
    let best = null as Evidence | null;
    await this.#ask(async (send) => {
      const answer = await send({ kind: 'record', table, number });
      if (answer.length === 0) return 'lacking';
      const found = this.#verified(table, answer);
      if (found === null || found.record.number < number) return 'invalid';
      // Former validators can sign any block. An honest peer can be ahead of us, so there is no penalty.
      const own = await this.#deps.blockHash(found.block.height);
      if (own === null || !sameBytes(own, found.block.hash)) return 'lacking';
      const isEnough = found.record.number === number && !lacksOrders(found);
      if (isEnough || found.record.number < (best?.record.number ?? Infinity)) best = found;
      return isEnough ? 'enough' : 'lacking';
    });
    return best;
  }

  async content(
    table: Uint8Array,
    number: number,
    { kind, cid, bytesMax }: WantedContent,
  ): Promise<Uint8Array | null> {
    let found: Uint8Array | null = null;
    await this.#ask(async (send) => {
      const pieces: Uint8Array[] = [];
      for (let offset = 0; offset <= bytesMax; offset += pieceBytes) {
        const request = kind === 'input' ? { kind, table, number, offset } : { kind, cid, offset };
        pieces.push(await send(request));
        if (pieces.at(-1)!.length !== pieceBytes) break;
      }
      const bytes = concatBytes(...pieces);
      if (bytes.length === 0) return 'lacking';
      if ((await nameAs(cid as Cid, bytes)) === null) return 'invalid';
      found = bytes;
      return 'enough';
    });
    return found;
  }

  #verified(table: Uint8Array, answer: Uint8Array): (Evidence & { block: ProvedEntry }) | null {
    const { genesis, suite } = this.#deps.rules;
    const { receipt, entries } = orderProofsCodec.decode(answer);
    const { state } = tableProofCodec.decode(receipt);
    // A state proof depends on no policy.
    this.#trust ??= checkpointOf(genesis, devPolicy);
    const { proved, proof } = auditStateProof(state, this.#trust, { suite });
    const record = proved?.value && tryDecode(transitionCodec, proved.value);
    if (!record || !sameBytes(proved.key, tableKeys.transition(table, record.number))) return null;
    if (entries.length > 0 && !provedOrderKeys({ table, record }, proof!.final.stateRoot, entries))
      return null;
    return {
      record,
      entries,
      receipt: issueTableProof(state, { kind: 'transition' }),
      block: proved,
    };
  }

  async #ask(exchange: (send: SendRequest) => Promise<PeerVerdict>): Promise<void> {
    const { network, signal } = this.#deps;
    const peers = network
      .peers()
      .toSorted((a, b) => Number(b === this.#helpful) - Number(a === this.#helpful));
    for (const peer of peers) {
      signal.throwIfAborted();
      const beganMs = awakeMs();
      if (isSilentPeer(network, peer) || beganMs < (this.#leftOutUntilMs.get(peer) ?? 0)) continue;
      const send: SendRequest = (request) => {
        const body = concatBytes(Uint8Array.of(journalMark), journalRequestCodec.encode(request));
        return transfer(network, peer, 'blob', body, shortAnswer(silenceMs, signal));
      };
      const verdict = await exchange(send).catch((): PeerVerdict => 'invalid');
      if (verdict === 'invalid')
        this.#leftOutUntilMs.set(peer, awakeMs() + penaltyFactor * (awakeMs() - beganMs));
      if (verdict !== 'enough') continue;
      this.#helpful = peer;
      return;
    }
  }
}
