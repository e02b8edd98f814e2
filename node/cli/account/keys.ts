/** Parses the options that name an account or an amount of tokens, and reads the account's keys. */

import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { publicKeyBytes } from '../../../protocol/params.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { nativeKeys, nativeSuite } from '../../base/crypto.ts';
import { defaultPriceLimitFactor } from '../../base/defaults.ts';
import { wholeNumber } from '../../base/printed-values.ts';
import { savedBytes } from '../../base/saved-text.ts';
import type { AccountKeys } from '../../client/accounts/signer.ts';
import { readAccountKey } from '../../validator/operator/keys.ts';
import type { accountOptions } from '../connection/account-options.ts';
import type { NodeValues } from '../connection/connect.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { agentPrefix } from '../frame/saved-options.ts';

/** The option of every command that pays for a transaction. */
export const priceLimit = {
  kind: 'integer',
  placeholder: 'N',
  describe: `Maximum fee per transaction, in tokens. Default: ${defaultPriceLimitFactor} times the fee on a quiet network.`,
  min: 1,
  max: 2 ** 48,
} as const;

export type PriceValues = { readonly priceLimit?: number | undefined };

export function priceLimitOf(values: PriceValues): bigint | undefined {
  return values.priceLimit === undefined ? undefined : BigInt(values.priceLimit);
}

/** The ways to specify an account on the command line. */
export const keyForms = '64 hexadecimal digits, or dev0 to dev9 on development networks';

/** The prefix of a printed address, which keeps it from being mistaken for a key. */
export const addressPrefix = 'address:';

/**
 * The keys that `--key-file` names.
 * @throws OperatorError KEY_MISSING, KEY_MODE, KEY_MALFORMED; CliError ACCOUNT_SIGNER_FAILED
 */
export async function keysIn(
  file: string,
  { environment }: Pick<Context, 'environment'> = { environment: process.env },
): Promise<AccountKeys> {
  if (!file.startsWith(agentPrefix)) return nativeKeys(await readAccountKey(file));
  const { agentKeys, agentSocket } = await import('./ssh-agent.ts');
  return agentKeys(file.slice(agentPrefix.length), agentSocket(environment));
}

/**
 * Parses an account key.
 * @throws CliError USAGE, including for a key that nobody can own, since tokens sent to it would be
 * lost
 */
export async function accountKey(
  text: string,
  genesis: Pick<Genesis, 'seats'>,
): Promise<Uint8Array> {
  const devKey = devKeyNamed(text);
  if (devKey !== null) {
    // The private key of a dev account is public, so on other networks anyone could take its tokens.
    if (!isDevGenesis(genesis))
      throw usageError(`${text} exists only on development networks`, 'Give a public key.');
    return devKey;
  }
  const key = savedBytes(text, publicKeyBytes);
  if (key === null) throw usageError(notAKey(text), `Expected ${keyForms}.`);
  if (nativeSuite.validKey(key)) return key;
  throw usageError(
    `${text} is not a valid account key`,
    'Check it for typos, and make sure that it is a public key, not an address or id.',
  );
}

/** The public key of `dev0` to `dev9`, or null for any other text. */
export function devKeyNamed(text: string): Uint8Array | null {
  const [, index] = /^dev(\d)$/.exec(text) ?? [];
  return index === undefined ? null : nativeKeys(devAccountSeed(Number(index))).publicKey;
}

/** Explains why a string is not a key. An invitation is a secret, so it is not echoed. */
function notAKey(text: string): string {
  if (text.includes('anwansi:')) return 'expected a public key, but this is an invitation';
  if (text.startsWith(addressPrefix))
    return `${text} is a published address, not a public key; \`anwansi address find\` shows the key of its owner`;
  return `${text} is ${parseCid(text) === null ? 'not a' : 'a content id, not a'} public key`;
}

export function parseTokens(text: string | undefined, option = '--tokens'): bigint {
  const tokens = wholeNumber(text ?? '') ?? 0n;
  if (tokens > 0n && tokens < 2n ** 64n) return tokens;
  throw usageError(
    text === undefined ? `missing ${option}` : `${option} ${text}: not a valid number of tokens`,
    `Give a positive whole number: ${option} 1000.`,
  );
}

/** The keys of the paying account: from a file, or the public dev0 on a development network. */
export async function ownKeys(
  genesis: Genesis,
  file: string | undefined,
  context: Pick<Context, 'output' | 'environment'>,
): Promise<AccountKeys> {
  if (file !== undefined) return keysIn(file, context);
  if (isDevGenesis(genesis)) {
    context.output.detail('a development network: the public account dev0 pays');
    return nativeKeys(devAccountSeed(0));
  }
  throw new CliError({
    code: 'ACCOUNT_KEY_NEEDED',
    message: 'this is not a development network, so an account key is required',
    hint: 'Add --key-file FILE; `anwansi account new` makes one. A job can also be tried with --api embedded.',
    exitCode: exitCodes.keys,
  });
}

export type AccountValues = NodeValues & OptionValues<typeof accountOptions>;

export async function keysOf(
  { account, keyFile: file }: AccountValues,
  genesis: Genesis,
  context: Context,
) {
  if (account === undefined) return ownKeys(genesis, file, context);
  if (file !== undefined || !/^dev\d$/.test(account))
    throw usageError(
      '--account takes dev0 to dev9, and no --key-file',
      'For any other account give only --key-file.',
    );
  await accountKey(account, genesis);
  return nativeKeys(devAccountSeed(Number(account.slice(3))));
}
