import { emptyUpdate } from '../../../protocol/machine/value.ts';
import { endpointMethods, givingMethods, redeemMethod } from './capabilities.ts';
import type { AskOptions, GiveOptions, MachineAccount, SendOptions } from './machine-account.ts';
import { machineMethods } from './messages.ts';
import { type AccountRequest, openSession } from './session.ts';

export type { AskOptions, GiveOptions, MachineAccount, SendOptions };

/** @throws MachineError MACHINES_UNSUPPORTED */
export async function openAccount(request: AccountRequest): Promise<MachineAccount> {
  const session = await openSession(request);
  const { address, outbox, entry, accept, update } = session;
  return {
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
  };
}
