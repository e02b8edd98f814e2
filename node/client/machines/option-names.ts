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
const creating = { lossExponent: true, tokens: true } as const;
const inviting = { methods: true, forMs: true, before: true } as const;
const listening: OptionNames<ListenOptions> = { hasChanged: true, count: true, trouble: true };

const refused: readonly Safeguard[] = [...accountSafeguards, 'id', 'budget', 'tokens'];

/** @param optionsAt - The index of the options among the method's arguments. Later arguments are dropped. */
function checked<Args extends unknown[], Result>(
  name: keyof MachineAccount,
  method: (...args: Args) => Promise<Result>,
  optionsAt: number,
  known: Readonly<Record<string, true>>,
  safeguards: readonly Safeguard[] = [],
): (...args: Args) => Promise<Result> {
  return async (...args) => {
    checkOptions(`account.${name}`, args[optionsAt], known, safeguards);
    return method(...(args.slice(0, optionsAt + 1) as Args));
  };
}

export function withCheckedOptions(account: MachineAccount): MachineAccount {
  return {
    ...account,
    create: checked('create', account.create, 2, creating, [...refused, 'lossExponent']),
    send: checked('send', account.send, 3, sending, refused),
    ask: checked('ask', account.ask, 3, asking),
    give: checked('give', account.give, 2, giving, refused),
    invite: checked('invite', account.invite, 1, inviting, refused),
    upgrade: checked('upgrade', account.upgrade, 2, {}, refused),
    delete: checked('delete', account.delete, 1, {}, refused),
    revoke: checked('revoke', account.revoke, 2, {}, refused),
    listen: checked('listen', account.listen, 2, listening),
  };
}
