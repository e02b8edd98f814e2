/** Pages, in which readers download a table of any format. Each has the rows whose paths share a prefix. */
import { CodecError } from '../../codec/error.ts';
import { fixedBytes, type Shape, type ShapeOf, struct, text, uint } from '../../codec/schema.ts';
import { cidBytes } from '../../params.ts';

/** The maximum size of a page. Tests use smaller limits. */
export type PageLimits = { readonly rows: number; readonly bytes: number };
export const pageLimits: PageLimits = { rows: 1_024, bytes: 65_536 };
export const pathBits = 256;

const bitsShape = text(pathBits);
const prefixShape: Shape<string> = {
  form: { kind: 'text', max: pathBits },
  write: bitsShape.write,
  read: (wire, at) => {
    const bits = bitsShape.read(wire, at);
    if (/^[01]*$/.test(bits)) return bits;
    throw new CodecError({ code: 'CODEC_SHAPE', at, expected: 'zeros and ones' });
  },
};

export const pageShape = struct({
  /** The first bits of the paths of its rows, as zeros and ones. */
  prefix: prefixShape,
  cid: fixedBytes(cidBytes),
  rows: uint(pageLimits.rows),
  bytes: uint(pageLimits.bytes),
});
/** Describes a page. In format 1, the content id of the list of these is the table's root. */
export type TablePage = ShapeOf<typeof pageShape>;
