/** The messages of the stream `attest`, and what the parts of this folder share. */
import { attestRequestShape, holderShape, ticketBytes } from '../../../protocol/attest/formats.ts';
import type { EvmSigner } from '../../../protocol/attest/signatures.ts';
import type { Hex } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import { fixedBytes, struct, uint, union } from '../../../protocol/codec/schema.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { blobBlockBytes } from '../../../protocol/params.ts';
import {
  refusalLengthMax,
  type SeatAnswer,
  seatAnswerShape,
} from '../../api-schema/routes/attestations.ts';
import type { Network, Store } from '../../base/interfaces.ts';
import { plainText } from '../../base/text.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

/** A subject is sent in pieces of this size, which a relay forwards. The last one is shorter. */
export const pieceBytes = blobBlockBytes;

const number = uint(Number.MAX_SAFE_INTEGER);

export const attestMessageCodec = codec(
  'attest message',
  512,
  union({
    /** Repeated until the answer is no longer `waiting`. */
    sign: struct({ request: attestRequestShape }),
    piece: struct({ ticket: fixedBytes(ticketBytes), index: number }),
    list: struct({ epoch: number }),
    /** The request is piece 0 of the ticket. */
    statement: struct({ holder: holderShape, ticket: fixedBytes(ticketBytes) }),
  }),
);

export const seatAnswerCodec = codec(
  'answer of a validator',
  8 * refusalLengthMax,
  seatAnswerShape,
);

export function refusal(code: string, reason: string): SeatAnswer {
  return { kind: 'refused', code, reason: plainText(reason, refusalLengthMax).toWellFormed() };
}

export type AttestHost = {
  readonly node: AnwansiNode;
  readonly network: Network;
  readonly store: Store;
  /** Null for an observer. Most networks never use the second key, so it is derived on demand. */
  readonly signer: { readonly keys: SeatKeys; readonly evm: () => EvmSigner } | null;
  /** The public keys of the accounts that may ask, or `anybody`. */
  readonly accounts: readonly string[];
  /** The seats of this epoch and the next, with the peers and routes that lead to each. */
  readonly seats: () => Promise<ReadonlyMap<Hex, readonly string[]>>;
  /** Fires when the node stops. */
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
};
