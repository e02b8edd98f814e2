/** Creates the genesis of a new network from its validators, accounts and parameters. */
import { hex } from '../../../protocol/bytes.ts';
import {
  type contractNames,
  defaultParameters,
  devParameters,
  type Genesis,
  genesisCodec,
  type NetworkParameters,
  nonDefaultTerms,
  tokensMax,
} from '../../../protocol/ledger/genesis.ts';
import { faultyMax, publicKeyBytes, seatCountMax, seatCountMin } from '../../../protocol/params.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { wholeNumber } from '../../base/printed-values.ts';
import { savedBytes } from '../../base/saved-text.ts';
import { nearestWord } from '../../base/text.ts';
import { defaultFee } from '../../program/fuel.ts';
import { parametersFor } from '../runtime/parameters.ts';
import { readToml } from './config.ts';
import { OperatorError } from './error.ts';
import { checkDistinct, type NamedSeat } from './genesis.ts';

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
  /** Version of the rules. Defaults to that of new networks. */
  readonly version?: number;
  /**
   * The minimum fee, in tokens per million units of fuel, when no jobs are open.
   * Defaults to 1, or to 0 if the contracts charge nothing.
   */
  readonly leastFee?: bigint;
  /** The chain time after which validators can change. If 0 or omitted, they never do. */
  readonly epochMs?: number;
  /** The minimum bond, in tokens, that a newcomer must stake. */
  readonly leastBond?: bigint;
  /** Whether a quorum of the seats must admit each newcomer. */
  readonly admits?: boolean;
  readonly tableBytes?: number;
};

/**
 * Makes a genesis.
 * @throws OperatorError `GENESIS_SEATS`, `VALIDATOR_DUPLICATE`, `GENESIS_ACCOUNT`
 */
export function makeGenesis(options: GenesisOptions): Genesis {
  const { seats, contracts, parameters, nonce, timeMs, version = defaultRules } = options;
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
    leastFee: options.leastFee ?? (contracts === 'none' ? 0n : defaultFee),
    epochMs,
    leastBond: options.leastBond ?? (epochMs === 0 ? 0n : safeBond(accounts, seats.length)),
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
