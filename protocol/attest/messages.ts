/**
 * The messages that validators sign for smart contracts and other outside readers.
 *
 * - A *statement* says that a question, with some parameters and data, has a list of rows as its answer.
 *   A validator signs it twice: as an EIP-712 message for contracts, and as a DSSE envelope.
 * - A *signer list* has the Ethereum addresses of an epoch's validators (`signer-list.ts`). A contract
 *   stores one list, and moves to a later one that a quorum of the stored list has signed.
 *
 * `abi.ts` encodes the rows, `signatures.ts` has the keys and the form in which a contract receives
 * signatures, and `formats.ts` has the request and the attestation file.
 *
 * The ledger knows none of this. Deployed contracts depend on every byte, so these encodings never
 * change. They are specified in spec/protocol/attestations.md.
 */
import { keccak_256 } from '@noble/hashes/sha3.js';
import { mark } from '../assert.ts';
import { byteText, concatBytes, hex, joinBytes, utf8 } from '../bytes.ts';
import { sha256 } from '../crypto/hash.ts';
import { digestBytes } from '../params.ts';
import { abiBytes, abiEncode, abiWord, type EvmHex, evmHex } from './abi.ts';
import type { ResultStatement, SignerList } from './formats.ts';

const textHash = (text: string): Uint8Array => keccak_256(utf8(text));

function structHash(type: string, fields: readonly (Uint8Array | number)[]): Uint8Array {
  return keccak_256(joinBytes([textHash(type), ...fields.map(abiWord)]));
}

function typedDigest(network: Uint8Array, message: Uint8Array): Uint8Array {
  mark('O12');
  const domain = structHash('EIP712Domain(string name,string version,bytes32 salt)', [
    textHash('Anwansi'),
    textHash('1'),
    network,
  ]);
  return keccak_256(concatBytes(Uint8Array.of(0x19, 0x01), domain, message));
}

export function statementDigest(network: Uint8Array, statement: ResultStatement): Uint8Array {
  const { question, params, data, rows, count, time, source } = statement;
  const type =
    'Result(bytes32 question,bytes32 params,bytes32 data,bytes32 rows,uint64 count,uint64 time,bytes32 source)';
  return typedDigest(
    network,
    structHash(type, [question, params, data, rows, count, time, source]),
  );
}

export function signersDigest(
  network: Uint8Array,
  { epoch, time, signers }: SignerList,
): Uint8Array {
  const type = 'Signers(uint64 epoch,uint64 time,address[] signers)';
  return typedDigest(
    network,
    structHash(type, [epoch, time, keccak_256(joinBytes(signers.map(abiWord)))]),
  );
}

/** The calldata with which anyone moves a contract to this list. */
export function updateCall({ epoch, time, signers }: SignerList, packed: Uint8Array): Uint8Array {
  const addresses = { length: signers.length, tail: joinBytes(signers.map(abiWord)) };
  return concatBytes(
    textHash('update(uint64,uint64,address[],bytes)').subarray(0, 4),
    abiEncode([abiWord(epoch), abiWord(time), addresses, abiBytes(packed)]),
  );
}

/** What `Params.add` of the contract computes, starting from zero, in the order of the names. */
export function paramsHash(params: Readonly<Record<string, unknown>>): Uint8Array {
  let sum: Uint8Array = new Uint8Array(digestBytes);
  for (const name of Object.keys(params).sort())
    sum = sha256(concatBytes(sum, sha256(utf8(name)), utf8(`${params[name]}`)));
  return sum;
}

/** A statement as JSON, in the order of the struct `Result` of the contract. `time` is in seconds. */
export type AttestedResult = Readonly<
  Record<'question' | 'params' | 'data' | 'rows' | 'source', EvmHex> &
    Record<'count' | 'time', number>
>;

export function statementJson(statement: ResultStatement): AttestedResult {
  return {
    question: evmHex(statement.question),
    params: evmHex(statement.params),
    data: evmHex(statement.data),
    rows: evmHex(statement.rows),
    count: statement.count,
    time: statement.time,
    source: evmHex(statement.source),
  };
}

const payloadType = 'application/vnd.anwansi.result+json';

function payloadOf(network: Uint8Array, statement: ResultStatement): string {
  return JSON.stringify({ network: hex(network), ...statementJson(statement) });
}

/** What a seat's own key signs. All other messages of that key start with `anwansi/` (K3). */
export function envelopeMessage(network: Uint8Array, statement: ResultStatement): Uint8Array {
  mark('O13');
  const payload = payloadOf(network, statement);
  return utf8(`DSSEv1 ${payloadType.length} ${payloadType} ${payload.length} ${payload}`);
}

/** A statement with Ed25519 signatures. `keyid` is a validator's public key in hexadecimal. */
export type DsseEnvelope = {
  readonly payloadType: string;
  readonly payload: string;
  readonly signatures: readonly { readonly keyid: string; readonly sig: string }[];
};

export function dsseEnvelope(
  network: Uint8Array,
  statement: ResultStatement,
  signed: readonly { readonly key: Uint8Array; readonly dsse: Uint8Array }[],
): DsseEnvelope {
  return {
    payloadType,
    payload: btoa(payloadOf(network, statement)),
    signatures: signed.map(({ key, dsse }) => ({ keyid: hex(key), sig: btoa(byteText(dsse)) })),
  };
}
