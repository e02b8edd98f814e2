/** Reads a node's genesis file, and the public files of validators. */

import { basename } from 'node:path';
import { publicSeat } from '../../../protocol/account/seat.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { possessesVrfKey } from '../../../protocol/crypto/vrf.ts';
import { isRecord } from '../../../protocol/json.ts';
import {
  type Genesis,
  genesisCodec,
  networkId,
  type Seat,
} from '../../../protocol/ledger/genesis.ts';
import { publicKeyBytes, vrfProofBytes } from '../../../protocol/params.ts';
import { checkpointOf, formatTrust, type Policy } from '../../../protocol/receipt/trust/trust.ts';
import { isKnownVersion, rulesVersions } from '../../../protocol/versions.ts';
import { nativeKeys, nativeSuite } from '../../base/crypto.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { readBounded, writeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { savedBytes, savedText } from '../../base/saved-text.ts';
import { type ClosedSince, splitClosedMark, withClosedMark } from './closed-mark.ts';
import { OperatorError } from './error.ts';
import { readNodeTrust } from './trust-renewal.ts';

/** The policy of a new trust file: the defaults of `anwansi run`. */
export const defaultPolicy: Policy = { tiers: ['exact'], loss: defaultLoss, adversary: '1/5' };

/** A seat, with a name for error messages. */
export type NamedSeat = { readonly name: string; readonly seat: Seat };

/** The trust file of a network, with its genesis as the checkpoint. */
export function trustOf(genesis: Genesis): string {
  return formatTrust(checkpointOf(genesis, defaultPolicy));
}

/** Refuses duplicate keys, because a key with two seats could be made to sign twice. */
export function checkDistinct(seats: readonly NamedSeat[]): void {
  const owners = new Map<string, string>();
  for (const { name, seat } of seats)
    for (const key of [seat.publicKey, seat.vrfPublicKey].map(hex)) {
      const other = owners.get(key);
      if (other !== undefined)
        throw new OperatorError({ code: 'VALIDATOR_DUPLICATE', name, other });
      owners.set(key, name);
    }
}

const genesisBytesMax = 1024 * 1024;
const lineEndBytesMax = 8;

export type GenesisFile = {
  readonly genesis: Genesis;
  readonly bytes: Uint8Array;
  readonly network: Uint8Array;
  /** Null for an open network. */
  readonly closed: ClosedSince | null;
  /** Whether the data directory is already bound to it. */
  readonly adopted: boolean;
};

/**
 * Reads a genesis file and verifies every seat in it.
 * @throws OperatorError `GENESIS_NOT_FOUND`, `GENESIS_MALFORMED`, `GENESIS_VERSION`,
 * `VALIDATOR_POSSESSION`, `VALIDATOR_DUPLICATE`
 */
export async function readGenesis(file: string): Promise<Omit<GenesisFile, 'adopted'>> {
  const bytes = await readBounded(file, genesisBytesMax);
  if (bytes === null) throw new OperatorError({ code: 'GENESIS_NOT_FOUND', file, given: true });
  const read = decode(bytes, file);
  const seats = read.genesis.seats.map((seat, index) => ({ name: `seat ${index}`, seat }));
  checkDistinct(seats);
  for (const { name, seat } of seats) checkSeat(seat, name);
  return read;
}

/**
 * Returns the genesis from the given file, or else from the data directory.
 * @param file - The given file; null to use the data directory's genesis.
 * @throws OperatorError `GENESIS_OTHER_NETWORK`, and the errors of {@link readGenesis}
 */
export async function genesisOf(paths: OperatorPaths, file: string | null): Promise<GenesisFile> {
  const bytes = await readBounded(paths.genesis, genesisBytesMax);
  // It was verified when it was adopted.
  const own = bytes === null ? null : decode(bytes, paths.genesis);
  if (file === null) {
    if (own !== null) return { ...own, adopted: true };
    throw new OperatorError({ code: 'GENESIS_NOT_FOUND', file: paths.genesis, given: false });
  }
  const named = await readGenesis(file);
  if (own === null) return { ...named, adopted: false };
  if (sameBytes(own.bytes, named.bytes))
    return { ...own, closed: own.closed ?? (named.closed && 'later'), adopted: true };
  throw new OperatorError({
    code: 'GENESIS_OTHER_NETWORK',
    directory: paths.data,
    found: hex(own.network),
    expected: hex(named.network),
  });
}

/** Binds the data directory to a network, and writes its trust file. @throws OperatorError */
export async function adoptGenesis(paths: OperatorPaths, file: GenesisFile): Promise<void> {
  const marked = withClosedMark(file.bytes, file.closed);
  // It may have been adopted while the network was open.
  if (file.adopted) return file.closed === 'later' ? writeWhole(paths.genesis, marked) : undefined;
  // The operator may have put a recent trust file here, against which snapshots are checked.
  const trust = await readNodeTrust(paths.trust, file.genesis);
  const isRenewed = trust.kind === 'checkpoint' && trust.renewed !== undefined;
  if (!isRenewed) await writeWhole(paths.trust, trustOf(file.genesis));
  await writeWhole(paths.genesis, marked);
}

function decode(content: Uint8Array | 'too-long', file: string): Omit<GenesisFile, 'adopted'> {
  const malformed = (reason: string, cause?: unknown): OperatorError =>
    new OperatorError({ code: 'GENESIS_MALFORMED', file, reason }, cause);
  if (content === 'too-long') throw malformed(`it has more than ${genesisBytesMax} bytes`);
  const { closed, rest: bytes } = splitClosedMark(content);
  let genesis: Genesis;
  try {
    genesis = decodeIgnoringEditorBytes(bytes) ?? genesisCodec.decode(bytes);
  } catch (cause) {
    throw malformed(damageOf(bytes) ?? (cause as Error).message, cause);
  }
  const { version } = genesis;
  if (!isKnownVersion(version))
    throw new OperatorError({
      code: 'GENESIS_VERSION',
      file,
      found: version,
      expected: rulesVersions.at(-1)!,
    });
  return { genesis, bytes: genesisCodec.encode(genesis), network: networkId(genesis), closed };
}

/**
 * Decodes a genesis, ignoring a byte order mark and trailing line endings added by an editor. The
 * genesis itself may end in a line-ending byte.
 */
function decodeIgnoringEditorBytes(bytes: Uint8Array): Genesis | null {
  const start = hex(bytes.subarray(0, 3)) === 'efbbbf' ? 3 : 0;
  for (let added = 0; added <= lineEndBytesMax; added++) {
    const genesis = tryDecode(genesisCodec, bytes.subarray(start, bytes.length - added));
    if (genesis !== null) return genesis;
    if (![0x0a, 0x0d].includes(bytes.at(-1 - added) ?? 0)) break;
  }
  return null;
}

/** Explains why a file is not a valid genesis, if the cause is recognizable. */
function damageOf(bytes: Uint8Array): string | null {
  if (bytes.length === 0) return 'it is empty';
  const digits = hex(bytes);
  if (/^(fffe|feff)|efbfbd.*efbfbd/.test(digits))
    return 'it was saved as text, which destroys it: copy it as a binary file';
  if (savedText(bytes) !== null)
    return 'it is a text file, like a trust file or a web page; genesis.cbor is binary';
  const latin = Buffer.from(bytes).toString('latin1');
  return latin.includes('\r\n') && !/(?<!\r)\n/.test(latin)
    ? 'its line endings were converted: copy it as a binary file'
    : null;
}

// The public part of a validator (validator.json), which is needed to create a genesis.

export const validatorSchema = 'anwansi/validator/1';
const fileBytesMax = 16 * 1024;

/** A future seat, and the peer id of its node. */
export type PublicIdentity = { readonly seat: Seat; readonly peerId: string };

/** The public part of a seat's key. */
export function seatOf(seed: Uint8Array): Seat {
  return publicSeat(nativeKeys(seed));
}

/** The fields of a seat as written in the public files. */
export function seatFields({ publicKey, vrfPublicKey, possession }: Seat) {
  return {
    publicKey: hex(publicKey),
    vrfPublicKey: hex(vrfPublicKey),
    possession: hex(possession),
  };
}

/** Formats the content of a validator file. */
export function formatValidator({ seat, peerId }: PublicIdentity): string {
  return `${JSON.stringify({ schema: validatorSchema, ...seatFields(seat), peerId }, null, 2)}\n`;
}

/**
 * Reads a validator file, and verifies that its owner has both keys.
 * @throws OperatorError `VALIDATOR_FILE_MALFORMED`, `VALIDATOR_POSSESSION`
 */
export async function readValidator(file: string): Promise<PublicIdentity> {
  const refuse = (reason: string): never => {
    throw new OperatorError({ code: 'VALIDATOR_FILE_MALFORMED', file, reason });
  };
  const { seat, fields } = await readPublicFile(file, validatorSchema, ['peerId'], refuse);
  const { peerId } = fields;
  if (typeof peerId !== 'string' || !/^[1-9A-HJ-NP-Za-km-z]{1,128}$/.test(peerId))
    return refuse('peerId is not a peer id');
  checkSeat(seat, basename(file));
  return { seat, peerId };
}

/**
 * Verifies a seat that came from another computer.
 * @throws OperatorError `VALIDATOR_POSSESSION`
 */
export function checkSeat({ publicKey, vrfPublicKey, possession }: Seat, name: string): void {
  const good =
    nativeSuite.validKey(publicKey) &&
    nativeSuite.validKey(vrfPublicKey) &&
    possessesVrfKey(nativeSuite, publicKey, vrfPublicKey, possession);
  if (!good) throw new OperatorError({ code: 'VALIDATOR_POSSESSION', name });
}

/** Reads a JSON file with a schema, a seat, and the fields in `others`. */
export async function readPublicFile(
  file: string,
  schema: string,
  others: readonly string[],
  refuse: (reason: string) => never,
) {
  const content = await readBounded(file, fileBytesMax);
  if (content === null) return refuse('there is no such file');
  if (content === 'too-long') return refuse(`it has more than ${fileBytesMax} bytes`);
  let fields: unknown;
  try {
    fields = JSON.parse(savedText(content) ?? '');
  } catch {
    return refuse('it is not JSON');
  }
  if (!isRecord(fields)) return refuse('it is not a JSON object');
  if (fields.schema !== schema) return refuse(`its schema is not "${schema}"`);
  const names = ['schema', 'publicKey', 'vrfPublicKey', 'possession', ...others];
  const foreign = Object.keys(fields).find((name) => !names.includes(name));
  if (foreign !== undefined) return refuse(`it has an unknown field ${JSON.stringify(foreign)}`);
  const bytes = (name: string, length: number): Uint8Array => {
    const field = fields[name];
    const read = typeof field === 'string' ? savedBytes(field, length) : null;
    return read ?? refuse(`${name} is not ${length} bytes in hexadecimal`);
  };
  const seat = {
    publicKey: bytes('publicKey', publicKeyBytes),
    vrfPublicKey: bytes('vrfPublicKey', publicKeyBytes),
    possession: bytes('possession', vrfProofBytes),
  };
  return { seat, fields, bytes };
}
