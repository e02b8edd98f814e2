/**
 * An account that creates machines, sends them messages, and gives and revokes capabilities.
 *
 * A *machine* is a program with state on the ledger. It handles its messages in *turns*, which run as
 * jobs. A *capability* is the right to send it messages, or to administer it.
 */
import { emptyUpdate } from '../../../protocol/machine/value.ts';
import { accountOptionNames } from '../accounts/transaction.ts';
import { accountSafeguards, checkOptions } from '../options.ts';
import { endpointMethods, givingMethods, redeemMethod } from './capabilities.ts';
import type { AskOptions, GiveOptions, MachineAccount, SendOptions } from './machine-account.ts';
import { machineMethods } from './messages.ts';
import { withCheckedOptions } from './option-names.ts';
import { type AccountRequest, openSession } from './session.ts';

export type { AskOptions, GiveOptions, MachineAccount, SendOptions };

/** Opens an account for creating machines and sending them messages. */
export async function openAccount(request: AccountRequest): Promise<MachineAccount> {
  checkOptions('openAccount', request, accountOptionNames, [...accountSafeguards, 'budget']);
  const session = await openSession(request);
  const { address, outbox, entry, accept, update } = session;
  return withCheckedOptions({
    address,
    entry,
    accept,
    update,
    ...machineMethods(session),
    ...endpointMethods(session),
    ...givingMethods(session),
    redeem: redeemMethod(session, request),
    sweep: async () => {
      while (outbox.read.length > 0) await update(emptyUpdate);
    },
  });
}
