/** Submits a transaction for a command, and prints its outcome. */
import type { Action } from '../../../protocol/account/transaction.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { codeEntry } from '../../base/codes.ts';
import type { AccountKeys } from '../../client/accounts/signer.ts';
import type { TransactionOutcome } from '../../client/accounts/transaction.ts';
import type { Client } from '../../client/http/http.ts';
import type { Context } from '../frame/command.ts';
import { CliError, claimOf, exitCodes, type WriteClaim } from '../frame/error.ts';
import { shortened, waitNotes } from './connect.ts';

type OrderOptions = {
  readonly priceLimit?: bigint | undefined;
  /** An alternative to suggest if the account has too few tokens. */
  readonly otherwise?: string | undefined;
};

/**
 * Signs and submits a transaction, and waits until it is final.
 * @throws CliError if the transaction does not become final
 */
export async function orderActions(
  client: Client,
  keys: AccountKeys,
  actions: readonly Action[],
  context: Context,
  { priceLimit, otherwise = '' }: OrderOptions = {},
): Promise<TransactionOutcome> {
  const { output, signal } = context;
  const { outcomeText, transact } = await import('../../client/accounts/transaction.ts');
  let price = 0n;
  try {
    const outcome = await transact({
      node: client,
      keys,
      signal,
      actions,
      priceLimit,
      retryPolicy: waitNotes(client.url, context),
      sending: (sent) => {
        const raised = price > 0n && sent.price > price;
        price = sent.price;
        const bid = raised ? `the network is busy; bidding ${price} tokens and ` : '';
        output.note(`transaction ${shortened(sent.id)}: ${bid}waiting for its block`);
      },
    });
    const { id, state, reason } = outcome;
    if (state === 'ordered') {
      const { readBalanceWarning } = await import('../../client/accounts/low-balance.ts');
      const warning = await client.genesis({ signal }).then(
        (genesis) => readBalanceWarning(client, keys.publicKey, genesis, signal),
        () => null,
      );
      if (warning !== null) output.warn(warning);
      return outcome;
    }
    if (reason === null) throw catalogued('TRANSACTION_FATE_UNKNOWN', outcomeText(outcome));
    const message = `transaction ${shortened(id)}: ${codeEntry(reason)?.meaning}`;
    throw catalogued(reason, message, undefined, { mayBeApplied: false });
  } catch (error) {
    if (!(error instanceof ProtocolError) || error.code !== 'TRANSACTION_TOKENS') throw error;
    const { key, tokens } = await client.account(keys.publicKey, { signal });
    const needed = actions.reduce((sum, action) => sum + spentBy(action), price);
    if (BigInt(tokens) >= needed) throw error;
    throw catalogued(
      error.code,
      `account ${key} has ${tokens} tokens and needs ${needed}, including a transaction fee of ${price}`,
      `Send it tokens from another account: anwansi account send --to ${key} --tokens ${needed - BigInt(tokens) + spareTokens(price)} --key-file FILE\nThen run this command again.${otherwise && `\n${otherwise}`}`,
      claimOf(error),
    );
  }
}

/** A margin to add to the suggested amount, because the price rises with the load. */
const spareTokens = (price: bigint): bigint => 9n * price;

function spentBy(action: Action): bigint {
  if (action.kind === 'transfer') return action.tokens;
  return action.kind === 'join' ? action.bond : 0n;
}

/** Creates the error for a code in the catalog, with a custom message and optionally a custom hint. */
export function catalogued(
  code: string,
  message: string,
  hint?: string,
  options?: ErrorOptions & WriteClaim,
): CliError {
  const entry = codeEntry(code);
  return new CliError(
    {
      code,
      message,
      hint: `${hint ?? entry?.remedy ?? ''}\nMore: anwansi explain ${code}`,
      exitCode: entry?.exitCode ?? exitCodes.network,
    },
    options,
  );
}

/** Formats the price of a transaction. */
export function costText({ price }: Pick<TransactionOutcome, 'price'>): string {
  return `that cost ${price} ${price === 1n ? 'token' : 'tokens'}`;
}
