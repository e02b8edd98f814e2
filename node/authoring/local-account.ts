/** An account on a ledger in memory, which sends and receives without transactions. */
import { applyUpdate } from '../../protocol/ledger/machines/delivery.ts';
import type { MachineLedger } from '../../protocol/ledger/machines/store.ts';
import { within } from '../../protocol/machine/json.ts';
import {
  heldIn,
  type Message,
  type OwnedEntry,
  type Update,
  updateShape,
} from '../../protocol/machine/value.ts';
import { draftUpdate, MachineError, unpacking } from '../program/machine.ts';

export type SendTerms = Pick<Message, 'tokens' | 'budget' | 'reply'>;

/** Its functions throw MachineError if the ledger refuses, and Unexpected if a value is too large. */
export type LocalAccount = {
  readonly apply: (update: Update) => void;
  readonly send: (to: string, method: string, data: unknown, terms: SendTerms) => Promise<void>;
  /** Takes `inbox/SERIAL` if there is one, and keeps each of its capabilities under a name. */
  readonly take: (
    serial: number,
    nameOf: (at: number) => string,
  ) => { readonly entry: OwnedEntry; readonly names: readonly string[] } | null;
};

export function localAccount(ledger: () => MachineLedger, address: Uint8Array): LocalAccount {
  const apply: LocalAccount['apply'] = (update) => {
    const code = applyUpdate(ledger(), address, within(updateShape, update, 'the message'));
    if (code !== null) throw new MachineError(code, 'refused');
  };
  return {
    apply,
    send: async (name, method, data, terms) => {
      const draft = draftUpdate(async (key) => ledger().entry(address, key).get());
      const to = await draft.take(name);
      const value = await draft.value(data);
      apply(draft.sending([{ to, method, value, ...terms }]));
    },
    take: (serial, nameOf) => {
      const entry = ledger().entry(address, `inbox/${serial}`).get();
      if (entry === null) return null;
      const names = heldIn(entry).map((_, at) => nameOf(at));
      apply(unpacking(`inbox/${serial}`, entry, names));
      return { entry, names };
    },
  };
}
