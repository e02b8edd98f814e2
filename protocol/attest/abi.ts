/** Encodes rows as Solidity's `abi.encode` does. A cell that does not fit exactly is refused. */
import { keccak_256 } from '@noble/hashes/sha3.js';
import { concatBytes, hex, joinBytes, utf8 } from '../bytes.ts';
import { AttestError } from './error.ts';

/** Bytes as Ethereum's tools write them. */
export type EvmHex = `0x${string}`;
export const evmHex = (bytes: Uint8Array): EvmHex => `0x${hex(bytes)}`;

/** A number is given by its digits, as in JSON. `unusable` describes a value that fits no type. */
export type AbiCell = string | { readonly digits: string } | { readonly unusable: string };

/** A cell as a contract receives it. Addresses and bytes are in hexadecimal. */
export type AbiValue = string | bigint | boolean;

export type AbiType = {
  readonly name: string;
  /** Returns null if the cell does not fit. */
  readonly read: (cell: AbiCell) => AbiValue | null;
};

/** One word, or the content of a string, byte string or array, which follows all the words. */
export type AbiPiece = Uint8Array | { readonly length: number; readonly tail: Uint8Array };

const wordBytes = 32;

export function abiWord(value: bigint | number | Uint8Array): Uint8Array {
  if (value instanceof Uint8Array)
    return concatBytes(new Uint8Array(wordBytes - value.length), value);
  const word = new Uint8Array(wordBytes);
  let rest = BigInt.asUintN(8 * wordBytes, BigInt(value));
  for (let at = wordBytes - 1; rest > 0n; at--, rest >>= 8n) word[at] = Number(rest & 255n);
  return word;
}

export function abiBytes(bytes: Uint8Array): AbiPiece {
  const padding = new Uint8Array((wordBytes - (bytes.length % wordBytes)) % wordBytes);
  return { length: bytes.length, tail: concatBytes(bytes, padding) };
}

export function abiEncode(parts: readonly AbiPiece[]): Uint8Array {
  const heads: Uint8Array[] = [];
  const tails: Uint8Array[] = [];
  let offset = parts.length * wordBytes;
  for (const part of parts) {
    if (part instanceof Uint8Array) {
      heads.push(part);
      continue;
    }
    heads.push(abiWord(offset));
    tails.push(abiWord(part.length), part.tail);
    offset += wordBytes + part.tail.length;
  }
  return joinBytes([...heads, ...tails]);
}

export function encodeAbiRow(types: readonly AbiType[], row: readonly AbiValue[]): Uint8Array {
  return abiEncode(
    row.map((value, at) =>
      types[at]!.name === 'string' ? abiBytes(utf8(`${value}`)) : abiWord(BigInt(value)),
    ),
  );
}

const plainTypes = new Map<string, AbiType['read']>([
  [
    'address',
    (cell) => (isHex(cell, 20) && hasRightCase(cell.slice(2)) ? cell.toLowerCase() : null),
  ],
  ['bytes32', (cell) => (isHex(cell, wordBytes) ? cell.toLowerCase() : null)],
  ['string', (cell) => (typeof cell === 'string' && cell.isWellFormed() ? cell : null)],
  [
    'bool',
    (cell) => (/^(0|1|true|false)$/i.test(cellText(cell)) ? /^[1t]/i.test(cellText(cell)) : null),
  ],
]);

/** Each type has one spelling, because the spelling is hashed. @throws AttestError ATTEST_TERMS */
export function abiType(name: string): AbiType {
  const plain = plainTypes.get(name);
  if (plain !== undefined) return { name, read: plain };
  const [, unsigned, width, places = '0'] =
    /^(u?)int([1-9]\d{0,2})(?::([1-9]\d?))?$/.exec(name) ?? [];
  const bits = Number(width);
  if (!(bits % 8 === 0 && bits <= 256))
    throw new AttestError(
      'ATTEST_TERMS',
      `${JSON.stringify(name)} is not a supported type: use address, bool, bytes32, string, or an integer type such as int64 or uint128:18`,
    );
  const wrap = unsigned ? BigInt.asUintN : BigInt.asIntN;
  const read: AbiType['read'] = (cell) => {
    const number = scaled(cellText(cell), Number(places));
    return number !== null && wrap(bits, number) === number ? number : null;
  };
  return { name, read };
}

export function cellText(cell: AbiCell): string {
  return typeof cell === 'string' ? cell : 'digits' in cell ? cell.digits : cell.unusable;
}

function isHex(cell: AbiCell, bytes: number): cell is string {
  return typeof cell === 'string' && cell.length === 2 + 2 * bytes && /^0x[\da-fA-F]+$/.test(cell);
}

/** The digits of an address in the mixed case of EIP-55, which catches a mistyped address. */
export function checksummed(digits: string): string {
  const lower = digits.toLowerCase();
  const sum = hex(keccak_256(utf8(lower)));
  return lower.replace(/[a-f]/g, (letter, at) => (sum[at]! >= '8' ? letter.toUpperCase() : letter));
}

function hasRightCase(digits: string): boolean {
  return (
    digits === digits.toLowerCase() ||
    digits === digits.toUpperCase() ||
    digits === checksummed(digits)
  );
}

/** The number times 10^places; null unless that is an integer. */
function scaled(text: string, places: number): bigint | null {
  const found = /^(-?\d{1,400})(?:\.(\d{1,400}))?(?:e([+-]\d{1,3}))?$/.exec(text);
  if (found === null) return null;
  const [, whole, fraction = '', exponent = '0'] = found;
  const digits = BigInt(whole + fraction);
  const shift = BigInt(places + Number(exponent) - fraction.length);
  if (shift >= 0n) return digits * 10n ** shift;
  return digits % 10n ** -shift === 0n ? digits / 10n ** -shift : null;
}
