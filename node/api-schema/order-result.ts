/** The response that has both the receipt of an order and its outcomes, which saves a client one request. */
import { type Codec, codec } from '../../protocol/codec/codec.ts';
import { bytesUpTo, struct } from '../../protocol/codec/schema.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';

/** A client asks for it in `Accept`, for which a browser sends no preflight. */
export const orderResultType = 'application/vnd.anwansi.order-result+cbor';

/** The outcomes in a longer log would delay the receipt. */
export const attachedLogBytesMax = 256 * 1024;

/** Each field is the body of the route that returns it alone. */
export type OrderResultBody = { readonly receipt: Uint8Array; readonly outcomes: Uint8Array };

export const orderResultCodec: Codec<OrderResultBody> = codec(
  'order result',
  tableProofCodec.bytesMax + attachedLogBytesMax + 16,
  struct({
    receipt: bytesUpTo(tableProofCodec.bytesMax),
    outcomes: bytesUpTo(attachedLogBytesMax),
  }),
);
