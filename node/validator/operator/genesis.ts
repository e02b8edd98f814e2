/** Creates the genesis of a network, and reads a node's genesis file. */

import { basename } from 'node:path';
import { publicSeat } from '../../../protocol/account/seat.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { possessesVrfKey } from '../../../protocol/crypto/vrf.ts';
import {
  type contractNames,
  defaultParameters,
  devParameters,
  type Genesis,
  genesisCodec,
  type NetworkParameters,
  networkId,
  nonDefaultTerms,
  type Seat,
  tokensMax,
} from '../../../protocol/ledger/genesis.ts';
import {
  faultyMax,
  protocolVersion,
  publicKeyBytes,
  seatCountMax,
  seatCountMin,
  vrfProofBytes,
} from '../../../protocol/params.ts';
import { checkpointOf, formatTrust, type Policy } from '../../../protocol/receipt/trust/trust.ts';
import { featuresOf, isKnownVersion, rulesVersions } from '../../../protocol/versions.ts';
import { nativeKeys, nativeSuite } from '../../base/crypto.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { readBounded, writeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { wholeNumber } from '../../base/printed-values.ts';
import { savedBytes, savedText } from '../../base/saved-text.ts';
import { nearestWord } from '../../base/text.ts';
import { defaultFee } from '../../program/fuel.ts';
import { parametersFor } from '../runtime/parameters.ts';
import { type ClosedSince, splitClosedMark, withClosedMark } from './closed-mark.ts';
import { readToml } from './config.ts';
import { OperatorError } from './error.ts';
import { readNodeTrust } from './trust-renewal.ts';

/** The policy of a new trust file: the defaults of `anwansi run`. */
export const defaultPolicy: Policy = { tiers: ['exact'], loss: defaultLoss, adversary: '1/5' };

/** A seat, with a name for error messages. */
export type NamedSeat = { readonly name: string; readonly seat: Seat };

export type GenesisOptions = {
  /** The seats, in order. Their possession proofs have already been verified. */
  readonly seats: readonly NamedSeat[];
  /** Each is `KEY=TOKENS`. A key may appear only once. */
  readonly accounts: readonly string[];
  readonly contracts: (typeof contractNames)[number];
  readonly parameters: NetworkParameters;
  /** 32 bytes that distinguish this network from others with the same keys. */
  readonly nonce: Uint8Array;
  readonly timeMs: number;
  /** Version of the rules. Defaults to 1. */
  readonly version?: number;
  /**
   * From version 2: the minimum fee, in tokens per million units of fuel, when no jobs are open.
   * Defaults to 1, or to 0 if the contracts charge nothing.
   */
  readonly leastFee?: bigint;
  /** From version 2: the chain time after which validators can change. If 0 or omitted, they never do. */
  readonly epochMs?: number;
  /** The minimum bond, in tokens, that a newcomer must stake. */
  readonly leastBond?: bigint;
  /** From version 4 on: a quorum of the seats must admit each newcomer. */
  readonly admits?: boolean;
  readonly tableBytes?: number;
};

/**
 * Makes a genesis.
 * @throws OperatorError `GENESIS_SEATS`, `VALIDATOR_DUPLICATE`, `GENESIS_ACCOUNT`
 */
export function makeGenesis(options: GenesisOptions): Genesis {
  const { seats, contracts, parameters, nonce, timeMs, version = protocolVersion } = options;
  checkDistinct(seats);
  if (seats.length < seatCountMin || seats.length > seatCountMax)
    throw new OperatorError({
      code: 'GENESIS_SEATS',
      seats: seats.length,
      min: seatCountMin,
      max: seatCountMax,
    });
  const accounts = readAccounts(options.accounts);
  const { epochMs = 0 } = options;
  const genesis: Genesis = {
    version,
    nonce,
    timeMs,
    parameters,
    seats: seats.map(({ seat }) => seat),
    accounts,
    contracts,
    ...(!featuresOf(version).entryFees
      ? {}
      : {
          leastFee: options.leastFee ?? (contracts === 'none' ? 0n : defaultFee),
          epochMs,
          leastBond: options.leastBond ?? (epochMs === 0 ? 0n : safeBond(accounts, seats.length)),
        }),
    ...nonDefaultTerms(options),
  };
  // Verifies that the result can be read again before it is written.
  genesisCodec.decode(genesisCodec.encode(genesis));
  return genesis;
}

/** The smallest bond at which all tokens together cannot buy more seats than may be faulty. */
export function safeBond(accounts: Genesis['accounts'], seats: number): bigint {
  const all = accounts.reduce((sum, { tokens }) => sum + tokens, 0n);
  return all / BigInt(faultyMax(seats) + 1) + 1n;
}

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

function readAccounts(texts: readonly string[]): Genesis['accounts'] {
  const accounts = new Map<string, { key: Uint8Array; tokens: bigint }>();
  let sum = 0n;
  for (const account of texts) {
    const refuse = (reason: string): never => {
      throw new OperatorError({ code: 'GENESIS_ACCOUNT', account, reason });
    };
    const [, keyText, tokenText = ''] = /^([^=]*)=(.*)$/.exec(account) ?? [];
    const tokens = wholeNumber(tokenText);
    if (keyText === undefined || tokens === null)
      return refuse('write it KEY=TOKENS, the key in hexadecimal, the tokens as a whole number');
    const key = savedBytes(keyText, publicKeyBytes);
    if (key === null || !nativeSuite.validKey(key))
      return refuse('its key is not a public key in hexadecimal');
    if (accounts.has(hex(key))) return refuse('its key is listed twice');
    sum += tokens;
    if (sum > tokensMax) return refuse(`with it there are more than ${tokensMax} tokens in all`);
    accounts.set(hex(key), { key, tokens });
  }
  return [...accounts.values()];
}

/**
 * The parameters of a network: the defaults for its size, overridden by a file.
 * @param file - A TOML file with parameters by their names in the specification; null for none.
 * @throws OperatorError `GENESIS_PARAMETERS`, `CONFIG_…`
 */
export async function readParameters(
  file: string | null,
  version: number,
  seats: number,
): Promise<NetworkParameters> {
  const defaults = parametersFor(version, seats);
  if (file === null) return defaults;
  const names = Object.keys(devParameters) as (keyof NetworkParameters)[];
  const tables = await readToml(file);
  if (tables === null)
    throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason: 'there is no such file' });
  const parameters: Record<string, number> = { ...defaults };
  for (const [name, value] of Object.entries(tables)) {
    if (!names.includes(name as keyof NetworkParameters))
      throw new OperatorError({
        code: 'CONFIG_UNKNOWN_KEY',
        file,
        key: name,
        meant: nearestWord(name, names),
      });
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 1 || value > hourMs)
      throw new OperatorError({
        code: 'CONFIG_VALUE',
        key: name,
        origin: file,
        reason: `it is not a whole number of milliseconds from 1 to ${hourMs}`,
      });
    parameters[name] = value;
  }
  // A file that is valid for a small network must be valid for a large one.
  for (const [less, more] of rising)
    if (tables[less] === undefined && parameters[less]! > parameters[more]!)
      parameters[less] = Math.max(defaultParameters(version)[less], parameters[more]!);
  const read = parameters as NetworkParameters;
  checkParameters(read);
  return read;
}

const hourMs = 3_600_000;
/** Pairs of parameters of which the first must not exceed the second. */
const rising: readonly (readonly [keyof NetworkParameters, keyof NetworkParameters])[] = [
  ['stepMinMs', 'heartbeatMs'],
  ['heartbeatMs', 'stepMaxMs'],
  ['viewTimeoutMs', 'viewTimeoutMaxMs'],
];

/** Checks the conditions that a network needs to make progress. */
function checkParameters(parameters: NetworkParameters): void {
  for (const [less, more] of rising)
    if (parameters[less] > parameters[more]) {
      const reason = `${less} (${parameters[less]}) is more than ${more} (${parameters[more]})`;
      throw new OperatorError({ code: 'GENESIS_PARAMETERS', reason });
    }
}

// Reads a genesis file, and binds a data directory to its network.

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
  let value: unknown;
  try {
    value = JSON.parse(savedText(content) ?? '');
  } catch {
    return refuse('it is not JSON');
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return refuse('it is not a JSON object');
  const fields = value as Record<string, unknown>;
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
