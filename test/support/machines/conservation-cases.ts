/** Updates for the conservation rules U1 to U9: refused ones, and counterparts that are just allowed. */
import { codec } from '../../../protocol/codec/codec.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { madeBy, publicCapability } from '../../../protocol/machine/capability.ts';
import { accountFor } from '../../../protocol/machine/update.ts';
import {
  batchCodec,
  type Capability,
  emptyUpdate,
  jsonValue,
  type Message,
  messageCodec,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  type Update,
  updateShape,
} from '../../../protocol/machine/value.ts';

type Setting = Partial<Update> & {
  readonly isAccount?: boolean;
  readonly tokens?: bigint;
  readonly entries?: Readonly<Record<string, OwnedEntry>>;
  readonly received?: readonly Message[];
  readonly budget?: bigint;
};

const updateCodec = codec('update', 131_072, updateShape);
const address = hash('dev', 'owner');
const maker = hash('dev', 'maker');
const payer = hash('dev', 'payer');
const price = 3n;
const own = madeBy(address, 'own', 'own');
const wide = madeBy(maker, 'note', 'note');
const narrow = { ...wide, methods: ['a', 'b'], expiresMs: 1_000, priority: 1 };
const once = { ...wide, use: 'once' } as const;
const linear = { ...wide, use: 'linear' } as const;
const linked = (one: Capability, by: Uint8Array): Capability => ({
  ...one,
  links: [...one.links, { maker: by, tag: 'copy' }],
});
const entry = (...held: Capability[]): OwnedEntry => ({
  value: jsonValue(0, held),
  deposit: 6n,
  envelope: null,
});
const write = (key: string, ...placed: Capability[]) => ({ key, value: jsonValue(0, placed) });
const message = (to: Capability, changes: Partial<Message> = {}): Message => ({
  ...plainMessage(to, 'a', jsonValue(0)),
  ...changes,
});
const placing = (one: Capability): Setting => ({ writes: [write('b', one)] });
const copying = (one: Capability, from: Capability = narrow): Setting => ({
  ...placing(one),
  entries: { a: entry(from) },
  uses: ['a'],
});
const replacing = (held: Capability, ...placed: Capability[]): Setting => ({
  entries: { a: entry(held) },
  writes: [write('a', ...placed)],
});
const knowing = (count: number): Setting => ({
  entries: { a: entry(...Array(8).fill(wide)), b: entry(wide) },
  uses: [...Array(32).fill('a'), ...Array(count - 256).fill('b')],
});
const letters = (count: number): Setting => ({
  tokens: 6n,
  writes: [{ key: 'a', value: { text: 'x'.repeat(count), capabilities: [] } }],
});
const delivered = {
  ...entry(),
  envelope: { from: maker, method: 'a', context: '', tokens: 0n, reply: linear },
};
const toBoth = [message(own), message(wide), message(own)];
const holding = { entries: { a: entry(wide) }, uses: ['a'] };

/** The cases, grouped by the code with which they are refused. */
export const conservationCases: Readonly<Record<string, Readonly<Record<string, Setting>>>> = {
  UPDATE_KEY: {
    'a key twice': { writes: [write('a'), { key: 'a', value: null }] },
    'a value under inbox/': { writes: [write('inbox/1')] },
    'a value under returned/, before a missing entry': {
      writes: [write('returned/1')],
      uses: ['a'],
    },
  },
  UPDATE_ENTRY_MISSING: { 'an entry that it only writes': { writes: [write('a')], uses: ['a'] } },
  UPDATE_TOO_LARGE: { 'knowing 257': knowing(257) },
  CAPABILITY_NOT_HELD: {
    'its own with the link of another': placing(linked(own, maker)),
    'its own for one use with two links': placing(linked({ ...own, use: 'once' }, address)),
    'its own for one use with an expiry': placing({ ...own, use: 'once', expiresMs: 1 }),
    'a copy from an entry that it does not use': { ...copying(narrow), uses: [] },
    'a copy with another target': copying({ ...narrow, to: payer }),
    'a copy with another context': copying({ ...narrow, context: 'other' }),
    'a copy with a further method': copying({ ...narrow, methods: ['a', 'c'] }),
    'a copy with all methods': copying({ ...narrow, methods: null }),
    'a copy that expires later': copying({ ...narrow, expiresMs: 1_001 }),
    'a copy that never expires': copying({ ...narrow, expiresMs: null }),
    'a copy with a higher priority': copying({ ...narrow, priority: 2 }),
    'a copy without a link': copying(wide, linked(wide, payer)),
    'a copy with the link of another': copying(linked(narrow, payer)),
    'a copy of one for one use': copying(once, once),
    'a public capability, by a machine': placing(publicCapability(maker)),
    'a move to two places': replacing(once, once, once),
    'a move that gives it copies': replacing(once, wide),
  },
  CAPABILITY_DROPPED: {
    'overwriting a linear one': replacing(linear),
    'no answer by a linear reply': { received: [message(own, { reply: linear })] },
    'taking a message without its reply': {
      entries: { 'inbox/1': delivered },
      writes: [{ key: 'inbox/1', value: null }],
    },
  },
  UPDATE_TOKENS: {
    'a value of 256 bytes for two prices': letters(252),
    'passing on more than it received': {
      tokens: 0n,
      received: [message(own, { tokens: 7n })],
      sends: [message(own, { tokens: 8n })],
    },
    'two revocations, a token short': { tokens: 5n, revokes: ['a', 'b'] },
    'a budget that it lacks': { tokens: 11n, sends: [message(own, { budget: 12n })] },
  },
  MESSAGE_BUDGET: {
    'a budget below the reserve': { sends: [message(own, { budget: 11n })] },
    'two batches, a token short': { ...holding, sends: toBoth, budget: 35n },
  },
  allowed: {
    'a capability of its own': placing(linked(own, address)),
    'a linear one of its own': placing({ ...own, use: 'linear' }),
    'an equal copy': copying(narrow),
    'a narrower copy': copying(
      linked({ ...narrow, methods: ['b'], expiresMs: 999, priority: 0 }, address),
    ),
    'a public capability, by an account': { ...placing(publicCapability(maker)), isAccount: true },
    'a move': replacing(linear, linear),
    'dropping one for one use': replacing(once),
    'dropping a linear one of its own': replacing({ ...own, use: 'linear' }),
    'an answer by a received reply': {
      received: [message(own, { reply: linear })],
      sends: [message(linear)],
    },
    'taking a message with its reply': {
      entries: { 'inbox/1': delivered },
      writes: [{ key: 'inbox/1', value: null }, write('a', linear)],
    },
    'knowing 256': knowing(256),
    'a value of 255 bytes for two prices': letters(251),
    'a deposit from that of the replaced entry': { ...replacing(wide), tokens: 0n },
    'passing on received tokens': {
      tokens: 0n,
      received: [message(own, { tokens: 7n })],
      sends: [message(own, { tokens: 7n })],
    },
    'two revocations': { tokens: 6n, revokes: ['a', 'b'] },
    'a budget of its own': { tokens: 12n, sends: [message(own, { budget: 12n })] },
    'two batches with just their reserves': { ...holding, sends: toBoth, budget: 36n },
    'two batches that leave an odd token': { ...holding, sends: toBoth, budget: 41n },
    'one batch with a budget, one without': {
      ...holding,
      sends: [message(wide, { budget: 24n }), message(own), message(wide)],
    },
  },
};

/**
 * Updates that are too many or too long for the vectors: mixtures of the cases, and the largest
 * updates.
 */
export function furtherCases(count: number): [string, Setting][] {
  const chance = stream(hash('dev', 'conservation'));
  const all = Object.values(conservationCases).flatMap((some) => Object.entries(some));
  const mixed = Array.from({ length: count }, (): [string, Setting] => {
    const [first, a] = all[chance.below(all.length)]!;
    const [second, b] = Object.entries(conservationCases.allowed!)[
      chance.below(Object.keys(conservationCases.allowed!).length)
    ]!;
    const lists = (['writes', 'sends', 'received', 'revokes'] as const).map((part) => [
      part,
      [...(a[part] ?? []), ...(b[part] ?? [])],
    ]);
    return [`${first}; ${second}`, { ...b, ...a, ...Object.fromEntries(lists) }];
  });
  const full = Array.from({ length: 8 }, (_, at) => write(`${at}`, ...Array(32).fill(own)));
  return [
    ...mixed,
    ['placing 256', { tokens: 1_000n, writes: full }],
    ['placing 257', { tokens: 1_000n, writes: [...full, write('a', own)] }],
  ];
}

/** A case with its values encoded as bytes, and the result of `accountFor` for it. */
export function conservationVector(name: string, setting: Setting) {
  const {
    isAccount = false,
    tokens = 100n,
    entries = {},
    received = [],
    budget = 50n,
    ...parts
  } = setting;
  const [owner, update] = [
    { address, isAccount, tokens, price },
    { ...emptyUpdate, ...parts },
  ];
  const encoded = Object.entries(entries).map(([key, one]) => [key, ownedEntryCodec.encode(one)]);
  const given = {
    name,
    owner: { ...owner, entries: Object.fromEntries(encoded) },
    received: { messages: received.map(messageCodec.encode), payer, budget },
    update: updateCodec.encode(update),
  };
  const found = accountFor(
    { ...owner, entry: (key) => entries[key] ?? null },
    { messages: received, payer, budget },
    update,
  );
  if (typeof found === 'string') return { given, gives: found };
  const deposits = [...found.entries].map(([key, one]) => [key, one?.deposit ?? null]);
  const gives = {
    tokens: found.tokens,
    deposits: Object.fromEntries(deposits),
    refund: found.refund,
    batches: found.batches.map(batchCodec.encode),
  };
  return { given, gives };
}
