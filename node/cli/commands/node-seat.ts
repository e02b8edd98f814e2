/** The commands with which owners change seats: `node join`, `leave`, `rekey` and `entrust`. */
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex, unhex } from '../../../protocol/brand.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { networkId, type Seat } from '../../../protocol/ledger/genesis.ts';
import { wait } from '../../async.ts';
import type { Client, EpochSeat, EpochView } from '../../client/http.ts';
import { type Context, defineCommand } from '../command.ts';
import { askNode, dataDirectory, dataDirOption, nodeOptions, shortened } from '../connect.ts';
import { usageError } from '../error.ts';
import { turnText } from '../seat-text.ts';
import { catalogued, costText, orderActions } from '../transaction.ts';
import { accountKey, parseTokens } from './account.ts';

const seatOptions = {
  ...nodeOptions,
  dataDir: dataDirOption,
  keyFile: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'Key of the account that owns the seat. Default: the key of this node’s seat.',
  },
} as const;

const seatOption = (otherwise: string) =>
  ({
    kind: 'text',
    placeholder: 'SEAT',
    describe: `Number or public key of the seat, as \`node status\` shows them. Default: ${otherwise}.`,
  }) as const;

type SeatValues = {
  readonly api: string | undefined;
  readonly tokenFile: string | undefined;
  readonly dataDir: string | undefined;
  readonly keyFile: string | undefined;
};

/** What these commands know before they ask for something. */
type SeatGround = {
  readonly client: Client;
  readonly context: Context;
  /** The public part of the keys on this machine. */
  readonly seat: Seat;
  /** Its signature by which the owner may register it. */
  readonly consent: Uint8Array;
  readonly owner: SeatKeys;
  readonly epoch: EpochView;
};

/** @throws CliError SEATS_FIXED; OperatorError for missing keys; others */
async function withSeats(
  values: SeatValues,
  context: Context,
  act: (ground: SeatGround) => Promise<void>,
): Promise<undefined> {
  const [files, { offerSeat }, { settledApi }, { nativeKeys }, { submitterKeys }] =
    await Promise.all([
      import('../../operator/files.ts'),
      import('../../../protocol/account/seat.ts'),
      import('../doctor.ts'),
      import('../../crypto.ts'),
      import('../remote-job.ts'),
    ]);
  const directory = dataDirectory(context, values.dataDir);
  const paths = await files.operatorPaths(directory);
  const seed = await files.readKey(paths, paths.seatKey);
  const api = values.api ?? (await settledApi(directory, context.environment)) ?? undefined;
  return askNode({ ...values, api }, context, async (client) => {
    const { signal } = context;
    await caughtUp(client, context);
    const [epoch, genesis] = await Promise.all([
      client.epoch({ signal }),
      client.genesis({ signal }),
    ]);
    if (epoch.ends === null)
      throw catalogued('SEATS_FIXED', 'the seats of this network never change');
    const { keyFile } = values;
    const owner =
      keyFile === undefined ? nativeKeys(seed) : await submitterKeys(genesis, keyFile, context);
    const offer = offerSeat(nativeKeys(seed), owner.publicKey, networkId(genesis));
    await act({ client, context, ...offer, owner, epoch });
    return undefined;
  });
}

/** Milliseconds that a node may take to catch up, and between two looks at it. */
const catchUpMsMax = 3_600_000;
const lookMs = 500;
/** Milliseconds after its start in which a node may not know yet how far the others are. */
const startingMs = 60_000;
/** Age of the last final block, in milliseconds, from which on others have probably newer ones. */
const oldMs = 10_000;

/** Waits until a node has the balances and seats of now: one that has just started has old ones. */
async function caughtUp(client: Client, { output, signal }: Context): Promise<void> {
  const until = performance.now() + catchUpMsMax;
  let isTold = false;
  while (performance.now() < until) {
    const { sync, final, startedAt } = await client.status({ signal });
    const isOld = Date.now() - final.timeMs > oldMs;
    const isNew = Date.now() - Date.parse(startedAt) < startingMs;
    if (sync !== 'syncing' && !(isOld && isNew)) return;
    if (!isTold) output.note('the node has not caught up with the network yet: waiting for it');
    isTold = true;
    await wait(lookMs, signal);
  }
}

/** Orders an action, and returns the transaction for the document with the epoch after it. */
async function order({ client, context, owner }: SeatGround, action: Action) {
  const outcome = await orderActions(client, owner, [action], context);
  const { id: transaction, height, price } = outcome;
  const epoch = await client.epoch({ signal: context.signal });
  const document = { transaction, height, owner: hex(owner.publicKey), price: String(price) };
  return { document, cost: costText(outcome), epoch };
}

const seatWith = ({ seats }: EpochView, key: string): EpochSeat | undefined =>
  seats.find((one) => one.key === key);

export const nodeJoin = defineCommand({
  name: 'node join',
  summary: 'Ask for a seat for this node, stake a bond, and say when it votes.',
  examples: [
    ['anwansi node join --bond 1000 --key-file owner.key', 'Beside the running node.'],
    ['anwansi node join', 'With the least bond, from the account of the node’s own key.'],
    ['anwansi node join --replace-keys --key-file owner.key', 'In place of a lost machine.'],
  ],
  options: {
    ...seatOptions,
    bond: {
      kind: 'text',
      placeholder: 'TOKENS',
      describe: 'Tokens to stake until the seat has left (default: the least bond of the network).',
    },
    replaceKeys: {
      kind: 'flag',
      describe: 'Take over a seat of the owner whose keys were lost, as `node rekey` does.',
    },
    seat: seatOption('with --replace-keys, the only one that the account owns'),
  },
  run: async (context, values) => {
    const { bond, seat, replaceKeys: replaces } = values;
    if (replaces && bond !== undefined)
      throw usageError('a seat keeps its bond when its keys are replaced', 'Leave out --bond.');
    if (!replaces && seat !== undefined)
      throw usageError(
        'a newcomer cannot choose its seat',
        'Add --replace-keys, or leave out --seat.',
      );
    return withSeats(values, context, (ground) =>
      replaces ? replaceKeys(ground, seat) : askForSeat(ground, bond),
    );
  },
});

async function askForSeat(ground: SeatGround, staked: string | undefined): Promise<void> {
  const { client, context, seat, consent, owner, epoch } = ground;
  const key = hex(seat.publicKey);
  const bond = staked === undefined ? BigInt(epoch.leastBond) : parseTokens(staked, '--bond');
  const known = seatWith(epoch, key);
  if (known !== undefined) throw catalogued('SEAT_KEY_USED', seatedText(known));
  if (bond < BigInt(epoch.leastBond)) {
    const short = `a bond of ${bond} tokens is too low: this network asks for ${epoch.leastBond}`;
    throw catalogued('SEAT_BOND_TOO_LOW', short);
  }
  const { tokens } = await client.account(owner.publicKey, { signal: context.signal });
  // What the transaction itself costs rises with the load, and is judged with it.
  if (BigInt(tokens) <= bond) {
    const account = hex(owner.publicKey);
    throw catalogued(
      'TRANSACTION_TOKENS',
      `account ${account} has ${tokens} tokens, and needs ${bond} for the bond and 1 or more for the transaction`,
      `Send it some: anwansi account send --to ${account} --tokens ${bond + 100n - BigInt(tokens)}\nOr let another account own the seat: --key-file FILE.`,
    );
  }
  const action = { kind: 'join', seat, consent, bond } as const;
  const { document, cost, epoch: after } = await order(ground, action);
  const { joins = null } = seatWith(after, key) ?? {};
  const text = `seat ${shortened(key)} votes ${joins === null ? 'now' : turnText(joins)}; ${cost}`;
  context.output.result({ ...document, key, bond: String(bond), joins }, text);
  tellKey(after, key, context);
}

/** What a key has already. */
function seatedText({ key, seat, joins }: EpochSeat): string {
  const what = joins === null ? `has seat ${seat}` : `votes ${turnText(joins)}`;
  return `the key ${shortened(key)} ${what} already`;
}

/** A seat whose node runs without its key would be silent. */
function tellKey({ own }: EpochView, key: string, { output }: Context): void {
  if (own === key) return;
  output.warn(
    `the node that was asked ${own === null ? 'runs as an observer, without a key' : 'has another key'}: ` +
      'start one with the key of this seat before it votes (`anwansi node start`, without --observer)',
  );
}

export const nodeLeave = defineCommand({
  name: 'node leave',
  summary: 'Give up a seat, and say until when its node has to run.',
  examples: [
    [
      'anwansi node leave --key-file owner.key',
      'The seat of this node. Its bond comes back later.',
    ],
    ['anwansi node leave --seat 3 --key-file owner.key', 'Another seat of this owner.'],
  ],
  options: { ...seatOptions, seat: seatOption('that of this node’s key') },
  run: (context, values) =>
    withSeats(values, context, async (ground) => {
      const seat = chosenSeat(values.seat ?? hex(ground.seat.publicKey), ground.epoch);
      const { document, cost, epoch } = await order(ground, {
        kind: 'leave',
        key: unhex(seat.key)!,
      });
      const { leaves = null } = seatWith(epoch, seat.key) ?? {};
      const when = leaves === null ? 'now' : turnText(leaves);
      const text = `seat ${shortened(seat.key)} ends ${when}: keep its node running until then; ${cost}`;
      context.output.result({ ...document, key: seat.key, leaves }, text);
    }),
});

export const nodeRekey = defineCommand({
  name: 'node rekey',
  summary: 'Give a seat that you own the keys of this machine, after the old ones were lost.',
  examples: [
    ['anwansi node rekey --key-file owner.key', 'The one seat of this owner.'],
    ['anwansi node rekey --seat 3 --key-file owner.key', 'One of several.'],
  ],
  options: { ...seatOptions, seat: seatOption('the only one that the account owns') },
  run: (context, values) =>
    withSeats(values, context, (ground) => replaceKeys(ground, values.seat)),
});

/** Gives a seat of the owner the keys of this machine. */
async function replaceKeys(ground: SeatGround, named: string | undefined): Promise<void> {
  const { context, seat, consent, owner, epoch } = ground;
  const key = hex(seat.publicKey);
  const known = seatWith(epoch, key);
  if (known !== undefined) throw catalogued('SEAT_KEY_USED', seatedText(known));
  const old =
    named === undefined ? onlySeat(hex(owner.publicKey), epoch) : chosenSeat(named, epoch);
  const action = { kind: 'rekey', key: unhex(old.key)!, seat, consent } as const;
  const { document, cost, epoch: after } = await order(ground, action);
  const { joins = null } = seatWith(after, key) ?? {};
  const when = joins === null ? 'now' : turnText(joins);
  const text = `seat ${shortened(old.key)} has the key ${shortened(key)} ${when}; ${cost}`;
  context.output.result({ ...document, key, replaced: old.key, joins }, text);
  tellKey(after, key, context);
}

export const nodeEntrust = defineCommand({
  name: 'node entrust',
  summary: 'Give a seat to another account, which alone may change it from then on.',
  examples: [
    [
      'anwansi node entrust --to 2f…',
      'A seat of the genesis belongs to its own key: entrust it to one that you keep elsewhere.',
    ],
  ],
  options: {
    ...seatOptions,
    seat: seatOption('that of this node’s key'),
    to: { kind: 'text', placeholder: 'KEY', describe: 'Public key of the new owner.' },
  },
  run: (context, values) =>
    withSeats(values, context, async (ground) => {
      if (values.to === undefined) throw usageError('missing --to', 'Add --to KEY, a public key.');
      const genesis = await ground.client.genesis({ signal: context.signal });
      const to = await accountKey(values.to, genesis);
      const { key } = chosenSeat(values.seat ?? hex(ground.seat.publicKey), ground.epoch);
      const { document, cost } = await order(ground, { kind: 'entrust', key: unhex(key)!, to });
      const text = `seat ${shortened(key)} belongs to ${hex(to)}; ${cost}`;
      context.output.result({ ...document, key, to: hex(to) }, text);
    }),
});

/** A seat by its number in this epoch, or by the first digits of its key. @throws CliError */
function chosenSeat(text: string, { seats }: EpochView): EpochSeat {
  const isNumber = /^\d{1,4}$/.test(text);
  const found = seats.filter(({ seat, key }) =>
    isNumber ? seat === Number(text) : /^[0-9a-f]{8,64}$/.test(text) && key.startsWith(text),
  );
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0) return only;
  throw catalogued('SEAT_UNKNOWN', `there is no seat ${isNumber ? text : shortened(text)}`);
}

/** @throws CliError unless the account owns exactly one seat */
function onlySeat(owner: string, { seats }: EpochView): EpochSeat {
  const owned = seats.filter((one) => one.owner === owner && one.leaves === null);
  const [only, ...others] = owned;
  if (only === undefined) throw catalogued('SEAT_UNKNOWN', `account ${owner} owns no seat`);
  if (others.length === 0) return only;
  const named = owned.map(({ seat, key }) => `--seat ${seat ?? key}`).join('\n');
  throw usageError(`account ${owner} owns ${owned.length} seats`, `Name one of them:\n${named}`);
}
