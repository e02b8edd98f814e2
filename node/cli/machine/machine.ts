/** The commands under `machine`. */

import { writeFile } from 'node:fs/promises';
import { hex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import { depositBytes } from '../../../protocol/machine/update.ts';
import { loadStepProgram } from '../../authoring/load-program.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { defaultBudgetFactor, defaultLoss } from '../../base/defaults.ts';
import { cutText, plainText, withoutControls } from '../../base/text.ts';
import type { Client, EntryView } from '../../client/http/http.ts';
import { capabilityText } from '../../client/machines/capability-text.ts';
import type { MachineAccount } from '../../client/machines/machines.ts';
import { machineProgram } from '../../program/admitted.ts';
import { type Adapter, dataOf } from '../../program/machine.ts';
import { sentJson, typedValue } from '../../program/machine-json.ts';
import {
  type AccountValues,
  accountKey,
  keyForms,
  keysOf,
  ownKeys,
  type PriceValues,
  parseTokens,
  priceLimit,
  priceLimitOf,
} from '../account/keys.ts';
import { accountOptions } from '../connection/account-options.ts';
import { adminChangeLine, adminLogNote, readAdminChanges } from '../connection/admin-log.ts';
import {
  askNode,
  latestList,
  limitOption,
  maxAge,
  shortened,
  trustFileOption,
  waitNotes,
} from '../connection/connect.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import { catalogued, orderActions } from '../connection/transaction.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseFor, parseLoss } from '../frame/options.ts';
import { proofOption, saveProof } from '../frame/proof-file.ts';
import { checkAbsent, checkTarget } from '../frame/write-files.ts';
import { proved } from '../state/state.ts';
import { chosenTrust } from '../verify/choose-trust.ts';
import { adapterOptions, chosenAdapter } from './adapter.ts';
import { invited, pastedInvitation, shownInvitation } from './invitation.ts';

const defaultStorageMB = Math.floor((Number(defaultBudgetFactor) * depositBytes) / 1e6);

const text = (placeholder: string, describe: string) =>
  ({ kind: 'text', placeholder, describe }) as const;
const trust = trustFileOption('Trust file for the proofs (default: fetched from the node).');
const name = {
  kind: 'text',
  describe: 'Your name for a capability, a built-in machine, or an address.',
} as const;
const program = { kind: 'text', describe: 'Folder of a built program, or .wasm file.' } as const;
const message = {
  name,
  method: { kind: 'text', describe: 'Method of the message.' },
  value: { kind: 'text', optional: true, describe: 'JSON; {"$capability":"NAME"} hands one over.' },
} as const;

type Acting = {
  readonly account: MachineAccount;
  readonly client: Client;
  readonly genesis: Genesis;
};
/**
 * The document for `--json`, followed by the lines of text; undefined if output was already printed.
 */
type Printed = readonly [data: unknown, ...lines: string[]] | undefined;

/** Runs a command's work as the account that its options specify. */
export function acting(
  context: Context,
  values: AccountValues & PriceValues,
  work: (acting: Acting) => Promise<Printed>,
): Promise<void> {
  return askNode(values, context, async (client) => {
    const { signal, output } = context;
    const genesis = await client.genesis({ signal });
    const { openAccount } = await import('../../client/machines/machines.ts');
    const keys = await keysOf(values, genesis, context);
    const account = await openAccount({
      node: client,
      keys,
      signal,
      priceLimit: priceLimitOf(values),
      retryPolicy: waitNotes(client.url, context),
    });
    try {
      const [data, ...lines] = (await work({ account, client, genesis })) ?? [];
      if (data !== undefined) output.result(data, lines.map(withoutControls).join('\n'), true);
    } finally {
      await account.sweep().catch(() => output.warn('the answer stays in your inbox'));
    }
  });
}

export function parseValue(value = 'null'): unknown {
  try {
    return typedValue(value);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw usageError(
      `${plainText(value, 80)} is not JSON`,
      `Quote a string for both JSON and the shell: '"text"'.`,
    );
  }
}

function tokensOr(given: string | undefined, option: string): bigint | undefined {
  return given === undefined ? undefined : parseTokens(given, option);
}

function otherAccount(
  given: string | undefined,
  option: string,
  genesis: Genesis,
): Promise<Uint8Array> {
  if (given === undefined) throw usageError(`missing ${option}`, `Add ${option} KEY: ${keyForms}.`);
  return accountKey(given, genesis);
}

function entryText({ key, text: held, capabilities, envelope }: EntryView): string {
  const sent =
    envelope === null
      ? []
      : [
          `${envelope.method} from ${shortened(envelope.from)}${key.startsWith('returned/') ? ` (${envelope.context})` : ''}:`,
        ];
  const shown = held === '{"$capability":0}' ? [] : [cutText(held, 120)];
  return [
    key,
    '=',
    ...sent,
    ...shown,
    ...capabilities.map((one) => `[${capabilityText(one)}]`),
  ].join(' ');
}

/** Error codes that leave it unknown whether the message was ordered. */
const unknownFate =
  /^(TRANSACTION_FATE_UNKNOWN|MACHINE_NO_ANSWER|CLIENT_(UNREACHABLE|TIMEOUT|BROKEN_OFF))$/;

const create = defineCommand({
  name: 'machine create',
  writes: true,
  summary: 'Create a machine, and keep the capabilities to use and to administer it.',
  examples: [['anwansi machine create counter', 'Keeps counter and counter.admin.']],
  arguments: { program },
  options: {
    ...accountOptions,
    priceLimit,
    as: text('NAME', 'Your name for the machine. Default: the program’s name.'),
    loss: {
      ...text('P', 'Maximum error probability over the machine’s lifetime.'),
      default: defaultLoss,
    },
    tokens: text(
      'N',
      `Tokens for the deposits of its entries. Default: ${defaultBudgetFactor} times the minimum fee, enough for about ${defaultStorageMB} MB.`,
    ),
  },
  run: (context, values) =>
    acting(context, values, async ({ account }) => {
      const loaded = await loadStepProgram(values.program, context.resolvePath);
      const kept = values.as ?? loaded.name;
      const options = {
        lossExponent: parseLoss(values.loss),
        tokens: tokensOr(values.tokens, '--tokens'),
      };
      const address = await account
        .create(kept, machineProgram(loaded), options)
        .catch((error: unknown) => {
          if (!(error instanceof ProtocolError) || !unknownFate.test(error.code)) throw error;
          context.output.repeating(
            () =>
              'Wait 30 seconds, then run this command again when the network is reachable. The name keeps it from creating a second machine.',
          );
          throw catalogued(
            error.code,
            error.message,
            `If it says that the name is taken, you have the machine: anwansi machine show ${kept}`,
          );
        });
      context.output.note(`you hold ${kept} and ${kept}.admin`);
      return [{ address, name: kept }, address];
    }),
});

/** The trust and the sandbox for running a step locally. */
async function askOptions(client: Client, trusted: string | undefined, context: Context) {
  const trust = await chosenTrust(client, trusted, context);
  return { trust, executor: await sandboxFor(context) };
}

const send = defineCommand({
  name: 'machine send',
  writes: true,
  summary: 'Send a message, and print the answer once it is final.',
  examples: [
    ['anwansi machine send counter add 5', 'Prints the new count.'],
    ['anwansi machine send purse issue 10 --keep ten', 'Names the capability in the answer.'],
    ['anwansi machine send counter tell --may-ask', 'A read-only call needs no job.'],
    ['anwansi machine send counter.admin suspend', 'As its administrator.'],
  ],
  arguments: message,
  options: {
    ...accountOptions,
    priceLimit,
    keep: {
      kind: 'texts',
      placeholder: 'NAME',
      describe: 'Names for the capabilities in the answer.',
    },
    tokens: text('N', 'Tokens for the receiver.'),
    budget: text(
      'N',
      `Maximum cost in tokens, including follow-up messages. Default: ${defaultBudgetFactor} times the minimum fee.`,
    ),
    mayAsk: { kind: 'flag', describe: 'Run read-only calls locally, like `machine ask`.' },
    trust,
  },
  ignoresSaved: ({ mayAsk }) => (mayAsk ? [] : ['trust']),
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      if (values.trust !== undefined && !values.mayAsk)
        throw usageError('--trust requires --may-ask', 'Add --may-ask, or omit --trust.');
      // Check that the machine exists, because anything sent to a mistyped address would be lost.
      if (/^[0-9a-f]{64}$/i.test(values.name))
        await client.machine(await account.locate(values.name), context);
      const options = {
        capabilities: 'any' as const,
        keep: values.keep,
        tokens: tokensOr(values.tokens, '--tokens'),
        budget: tokensOr(values.budget, '--budget'),
      };
      let askedAt: number | null = null;
      const answer = await account.send(values.name, values.method, parseValue(values.value), {
        ...options,
        ...(values.mayAsk && (await askOptions(client, values.trust, context))),
        mayAsk: values.mayAsk,
        asked: ({ height }) => {
          askedAt = height;
          context.output.detail(`answered without a turn, at height ${height}`);
        },
      });
      return [{ answer, ...(values.mayAsk && { askedAt }) }, sentJson(answer)];
    }),
});

const ask = defineCommand({
  name: 'machine ask',
  summary: 'Call a machine locally on verified state. This is free and changes nothing.',
  examples: [['anwansi machine ask counter tell', 'Prints the count.']],
  arguments: message,
  options: { ...accountOptions, trust, maxAge, proof: proofOption },
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      if (values.proof !== undefined) await checkTarget(values.proof);
      const { proof: bytes, ...response } = await account.ask(
        values.name,
        values.method,
        parseValue(values.value),
        { capabilities: 'any', ...(await askOptions(client, values.trust, context)) },
      );
      if (values.proof !== undefined) await saveProof(values.proof, bytes, context.output);
      if (response.changes) context.output.warn('nothing was changed: use machine send for that');
      return [response, sentJson(response.answer)];
    }),
});

const get = defineCommand({
  name: 'machine get',
  summary: 'Show an entry of a machine, and save a proof of it or of its absence.',
  examples: [['anwansi machine get counter count --proof count.proof', 'For `anwansi verify`.']],
  arguments: { name, key: { kind: 'text', describe: 'Key of the entry.' } },
  options: { ...accountOptions, trust, maxAge, proof: proofOption },
  ignoresSaved: ({ proof }) => (proof === undefined ? ['trust'] : []),
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      const { key, proof } = values;
      const address = await account.locate(values.name);
      if (hex(address) === values.name) {
        const { checkOwner } = await import('../../client/accounts/identifiers.ts');
        await checkOwner(address, { node: client, signal: context.signal });
      }
      if (proof !== undefined)
        return proved(client, machineKeys.entry(address, key), proof, values.trust, context);
      if (values.trust !== undefined)
        throw usageError('--trust requires --proof', 'Add --proof FILE.');
      const { currentRead } = await import('../../client/http/latest.ts');
      const { signal } = context;
      const read = client.entries(address, { prefix: key, limit: 1, signal });
      const { data, blockTimeMs, staleWarning } = await currentRead(client, read, { signal });
      const entry = data.find((one) => one.key === key) ?? null;
      return [{ entry, blockTimeMs, staleWarning }, entry?.text ?? 'nothing'];
    }),
});

const show = defineCommand({
  name: 'machine show',
  summary: 'Show a machine: its program, inbox, turn, last failure and first entries.',
  examples: [
    ['anwansi machine show counter --holders', 'Also list who has access, and who gave it.'],
    ['anwansi machine show - < invitation.txt', 'Show what an invitation grants.'],
  ],
  arguments: { name },
  options: {
    ...accountOptions,
    holders: { kind: 'flag', describe: 'List who holds capabilities to it.' },
  },
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      const { signal } = context;
      const pasted = await pastedInvitation(values.name, context);
      if (pasted !== null) return shownInvitation(client, pasted, signal);
      const address = await account.locate(values.name);
      const machine = await client.machine(address, { signal });
      const entries = await client.entries(address, { limit: 20, signal });
      const holders = values.holders
        ? (await latestList((page) => client.holders(address, { ...page, signal }))).data
        : [];
      const { turn, lastFailure: failure } = machine;
      return [
        { ...machine, entries, holders },
        `machine  ${machine.address}${machine.deleted ? ', deleted' : machine.suspended ? ', suspended' : ''}`,
        `program  ${machine.program}, loss ${machine.loss}`,
        `public   ${machine.published.join(' ') || 'nothing'}`,
        `tokens   ${machine.tokens}`,
        `inbox    ${machine.waiting} waiting, at revision ${machine.revision}`,
        ...(turn === null
          ? []
          : [`turn     running: ${context.output.typed(`anwansi job show ${turn}`)}`]),
        ...(failure === null ? [] : [`failed   last with ${failure.code} ${failure.detail}`]),
        ...entries.data.map((entry) => `entry    ${entryText(entry)}`),
        ...(entries.next === null ? [] : [`entry    and more, from ${entries.next} on`]),
        ...holders.map(
          ({ holder, key, capabilities }) =>
            `holder   ${shortened(holder)} ${key}: ${capabilities.map(capabilityText).join('; ')}`,
        ),
      ];
    }),
});

const log = defineCommand({
  name: 'machine log',
  summary: 'List what the administrators of a machine did, the latest first.',
  examples: [['anwansi machine log counter', 'As reported by the node, without proofs.']],
  arguments: { name },
  options: {
    ...accountOptions,
    limit: limitOption('Maximum number of changes.', 8_192),
  },
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      const { signal, output } = context;
      const address = await account.locate(values.name);
      const admin = await readAdminChanges(
        (page) => client.machineChanges(address, { ...page, signal }),
        values.limit,
      );
      output.note(adminLogNote(admin));
      const lines = admin.changes.map((one) => adminChangeLine(one));
      return [admin, ...(lines.length === 0 ? ['no indexed changes'] : lines)];
    }),
});

const remove = defineCommand({
  name: 'machine delete',
  writes: true,
  summary:
    'Permanently delete a machine, and reclaim its tokens, deposits and uncopyable capabilities.',
  examples: [['anwansi machine delete counter', 'Requires counter.admin.']],
  arguments: { name },
  options: { ...accountOptions, priceLimit },
  run: (context, values) =>
    acting(context, values, async ({ account }) => {
      const kept = await account.delete(values.name);
      return [{ kept }, `${values.name} is deleted`, ...kept.map((one) => `you now hold ${one}`)];
    }),
});

const list = defineCommand({
  name: 'machine list',
  summary: 'List the capabilities that you hold, and what you have received.',
  examples: [
    ['anwansi machine list --account dev1', 'Of another account of a development network.'],
  ],
  options: accountOptions,
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      const { data: held, ...freshness } = await latestList((page) =>
        client.entries(account.address, { ...page, signal: context.signal }),
      );
      const entries = held.filter(({ key }) => !key.startsWith('given/'));
      return [
        { entries, ...freshness },
        ...(entries.length === 0 ? ['nothing'] : entries.map(entryText)),
      ];
    }),
});

/** Writes the key file of a new account, before anything is sent to it. Returns its address. */
async function writeInvitation(file: string): Promise<Uint8Array> {
  const seed = crypto.getRandomValues(new Uint8Array(32));
  await checkAbsent(file);
  await writeFile(file, `${hex(seed)}\n`, { flag: 'wx', mode: 0o600, flush: true });
  return nativeKeys(seed).publicKey;
}

const give = defineCommand({
  name: 'machine give',
  writes: true,
  summary: 'Give another account a capability, or a narrower copy that you can revoke.',
  examples: [
    [
      'anwansi machine give counter --to dev1 --methods add --for 2h',
      'The right to add, for two hours.',
    ],
  ],
  arguments: { name },
  options: {
    ...accountOptions,
    priceLimit,
    to: text('KEY', `Recipient: ${keyForms}.`),
    methods: {
      kind: 'texts',
      placeholder: 'METHOD',
      describe: 'Methods to allow. Default: all that you may call.',
    },
    invite: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Instead of --to, write a secret invitation file that one account can accept.',
    },
    text: { kind: 'flag', describe: 'Instead of --to: print an invitation as a secret to paste.' },
    for: text('TIME', 'Lifetime: 90s, 30min, 12h, 7d. Default: until it is revoked.'),
  },
  run: (context, values) =>
    acting(context, values, async ({ account, genesis }) => {
      const { invite } = values;
      if (invite !== undefined && values.to !== undefined)
        throw usageError('--to and --invite exclude each other', 'Give one of them.');
      if (values.text && (invite ?? values.to) !== undefined)
        throw usageError('--text excludes --to and --invite', 'Give one of them.');
      const forMs = values.for === undefined ? undefined : parseFor(values.for);
      const methods =
        values.methods.length === 0 ? undefined : values.methods.flatMap((some) => some.split(','));
      if (values.text) return invited(account, values.name, { methods, forMs }, context);
      await account.locate(values.name);
      const to = await (invite === undefined
        ? otherAccount(values.to, '--to', genesis)
        : writeInvitation(invite));
      await account.give(values.name, to, { methods, forMs, isInvitation: invite !== undefined });
      return [{ name: values.name, to: hex(to) }, `gave ${values.name} to ${values.to ?? hex(to)}`];
    }),
});

const accept = defineCommand({
  name: 'machine accept',
  writes: true,
  summary: 'Accept capabilities that were given or returned to you.',
  examples: [
    ['anwansi machine accept counter --from dev0', 'What that account gave you under this name.'],
    ['anwansi machine accept returned/17 --as note', 'An entry that `machine list` shows.'],
  ],
  arguments: {
    what: {
      kind: 'text',
      describe:
        "The giver's name for it, inbox/N, returned/N, or an invitation as text; - reads an invitation from standard input.",
    },
  },
  options: {
    ...accountOptions,
    priceLimit,
    invite: { kind: 'source', placeholder: 'FILE', describe: 'Instead of --from: an invitation.' },
    from: text('KEY', `Sender: ${keyForms}.`),
    as: { kind: 'texts', placeholder: 'NAME', describe: 'Your names for them.' },
  },
  run: (context, values) =>
    acting(context, values, async ({ account, client, genesis }) => {
      let { what: key, as: requested } = values;
      const pasted = await pastedInvitation(key, context);
      if (pasted !== null && requested.length === 0)
        throw usageError('missing --as', 'Add --as NAME.');
      if (pasted !== null || values.invite !== undefined) {
        const [kept = key] = requested;
        await account.redeem(pasted ?? (await ownKeys(genesis, values.invite, context)), kept);
        return [{ names: [kept] }, `you hold ${kept}`];
      }
      if (!key.includes('/')) {
        // Require the sender, because anyone can send a capability under any name.
        const from = hex(await otherAccount(values.from, '--from', genesis));
        const { data: inbox } = await latestList((page) =>
          client.inbox(account.address, { ...page, from, signal: context.signal }),
        );
        const gift = inbox.find(
          (one) => dataOf(one) === key && one.capabilities[0]?.revoked === false,
        );
        [key, requested] = [gift?.key ?? key, requested.length > 0 ? requested : [key]];
      }
      const names = await account.accept(key, requested);
      return [{ names }, names.length === 0 ? `deleted ${key}` : `you hold ${names.join(' and ')}`];
    }),
});

const revoke = defineCommand({
  name: 'machine revoke',
  writes: true,
  summary: 'Revoke a capability that you gave, and all its copies.',
  examples: [
    ['anwansi machine revoke counter --from dev1', 'Queued messages that use it also fail.'],
  ],
  arguments: { name },
  options: { ...accountOptions, priceLimit, from: text('KEY', `Holder: ${keyForms}.`) },
  run: (context, values) =>
    acting(context, values, async ({ account, genesis }) => {
      const from = await otherAccount(values.from, '--from', genesis);
      await account.revoke(values.name, from);
      return [{ name: values.name, from: hex(from) }, `revoked ${values.name} from ${values.from}`];
    }),
});

const upgrade = defineCommand({
  name: 'machine upgrade',
  writes: true,
  summary: 'Replace the program of a machine. If its trial turn fails, the old one stays.',
  examples: [['anwansi machine upgrade counter counter', 'After you have built the folder again.']],
  arguments: { name, program },
  options: { ...accountOptions, priceLimit },
  run: (context, values) =>
    acting(context, values, async ({ account }) => {
      await account.upgrade(
        values.name,
        machineProgram(await loadStepProgram(values.program, context.resolvePath)),
      );
      return [{ name: values.name }, `upgraded ${values.name}`];
    }),
});

const fund = defineCommand({
  name: 'machine fund',
  writes: true,
  summary: 'Give a machine tokens for the deposits of its entries.',
  examples: [['anwansi machine fund counter --tokens 5000', 'No step is run.']],
  arguments: { name },
  options: { ...accountOptions, priceLimit, tokens: text('N', 'Number of tokens to send.') },
  run: (context, values) =>
    acting(context, values, async ({ account, client, genesis }) => {
      const to = await account.locate(values.name);
      const tokens = parseTokens(values.tokens);
      const { address } = await client.machine(to, context);
      await orderActions(
        client,
        await keysOf(values, genesis, context),
        [{ kind: 'transfer', to, tokens }],
        context,
        { priceLimit: priceLimitOf(values) },
      );
      return [{ address, tokens: `${tokens}` }, `sent ${tokens} to ${values.name}`];
    }),
});

const listen = defineCommand({
  name: 'machine listen',
  writes: true,
  summary: 'Print or answer messages sent to one of your endpoints.',
  examples: [
    ['anwansi machine listen news', 'Create the capability news and print its messages.'],
    [
      'anwansi machine listen disk --files notes',
      'An account that you give disk to can use that folder.',
    ],
  ],
  arguments: {
    name: { kind: 'text', describe: 'Your name for the capability; it is created if needed.' },
  },
  options: {
    ...accountOptions,
    priceLimit,
    ...adapterOptions,
    count: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'Exit after N messages; 0 only creates the capability.',
      min: 0,
      max: 2 ** 32,
    },
  },
  run: (context, values) =>
    acting(context, values, async ({ account, client }) => {
      const { output } = context;
      const { adapter, hasChanged } = await chosenAdapter(values, client);
      await account.endpoint(values.name);
      output.note(`${values.count === 0 ? 'you hold' : 'listening to'} ${values.name}`);
      const printing: Adapter = (delivery, signal) => {
        output.event(delivery, withoutControls(`${delivery.method} ${sentJson(delivery.value)}`));
        // A message that could not be printed must stay in the inbox.
        context.signal.throwIfAborted();
        return adapter?.(delivery, signal);
      };
      await account.listen(values.name, printing, {
        count: values.count,
        hasChanged,
        trouble: (key, reason) => output.note(`${key}: ${plainText(reason, 200)}`),
      });
    }),
});

export const machineCommands = [
  create,
  send,
  ask,
  get,
  show,
  log,
  list,
  listen,
  give,
  accept,
  revoke,
  upgrade,
  fund,
  remove,
];
