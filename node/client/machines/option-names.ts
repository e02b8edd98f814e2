/** The option names of each function of a machine account, and the mistakes that it refuses. */
import { accountSafeguards, checkOptions, type OptionNames, type Safeguard } from '../options.ts';
import type { ListenOptions } from './listen.ts';
import type { AskOptions, GiveOptions, MachineAccount, SendOptions } from './machine-account.ts';

const asking: OptionNames<AskOptions> = { trust: true, executor: true, capabilities: true };
const sending: OptionNames<SendOptions> = {
  ...asking,
  tokens: true,
  budget: true,
  keep: true,
  mayAsk: true,
  asked: true,
};
const giving: OptionNames<GiveOptions> = { methods: true, forMs: true, isInvitation: true };
const listening: OptionNames<ListenOptions> = { hasChanged: true, count: true, trouble: true };

const refused: readonly Safeguard[] = [...accountSafeguards, 'id', 'budget', 'tokens'];

export function withCheckedOptions(account: MachineAccount): MachineAccount {
  return {
    ...account,
    create: async (name, program, options) => {
      const known = { lossExponent: true, tokens: true } as const;
      checkOptions('account.create', options, known, [...refused, 'lossExponent']);
      return account.create(name, program, options);
    },
    send: async (name, method, value, options) => {
      checkOptions('account.send', options, sending, refused);
      return account.send(name, method, value, options);
    },
    ask: async (name, method, value, options) => {
      checkOptions('account.ask', options, asking);
      return account.ask(name, method, value, options);
    },
    give: async (name, to, options) => {
      checkOptions('account.give', options, giving, refused);
      return account.give(name, to, options);
    },
    invite: async (name, options) => {
      const known = { methods: true, forMs: true, before: true } as const;
      checkOptions('account.invite', options, known, refused);
      return account.invite(name, options);
    },
    upgrade: async (name, program, options?: unknown) => {
      checkOptions('account.upgrade', options, {}, refused);
      return account.upgrade(name, program);
    },
    delete: async (name, options?: unknown) => {
      checkOptions('account.delete', options, {}, refused);
      return account.delete(name);
    },
    revoke: async (name, from, options?: unknown) => {
      checkOptions('account.revoke', options, {}, refused);
      return account.revoke(name, from);
    },
    listen: async (name, adapter, options) => {
      checkOptions('account.listen', options, listening);
      return account.listen(name, adapter, options);
    },
  };
}
