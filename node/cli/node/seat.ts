/** The commands that owners use to change seats: `node offer`, `join`, `leave`, `rekey` and others. */

import { basename } from 'node:path';
import { offerSeat } from '../../../protocol/account/seat.ts';
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { operatorPaths } from '../../base/paths.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { shellWord } from '../../base/text.ts';
import { awaitLatestBlocks } from '../../client/http/catch-up.ts';
import type { EpochSeat, EpochView } from '../../client/http/http.ts';
import { readValidator } from '../../validator/operator/genesis.ts';
import { readKey } from '../../validator/operator/keys.ts';
import { formatOffer, readOffer, type SeatOffer } from '../../validator/operator/seat-offer.ts';
import {
  accountKey,
  keysIn,
  type PriceValues,
  parseTokens,
  priceLimit,
  priceLimitOf,
} from '../account/keys.ts';
import { askNode, nodeOptions, shortened } from '../connection/connect.ts';
import { dataDirectory, dataDirOption, ownNodeOptions } from '../connection/data-directory.ts';
import { admissionOf, returnText, turnText } from '../connection/print-seats.ts';
import { catalogued, costText, orderActions } from '../connection/transaction.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { writeTarget } from '../frame/write-files.ts';
import { type Accuser, accuseSigners } from './accuse.ts';

export const seatOptions = {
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

const defaultOfferFile = 'offer.json';

const offerOption = {
  kind: 'source',
  placeholder: 'FILE',
  describe: 'File written by `node offer` on the validator. Default: this node’s keys.',
} as const;

const defaultSeat = seatOption('this node’s seat, or the account’s only seat');

type SeatValues = PriceValues &
  OptionValues<Omit<typeof seatOptions, 'keyFile'>> &
  Partial<OptionValues<{ keyFile: typeof seatOptions.keyFile; offer: typeof offerOption }>>;

/** The state that these commands load before they submit a transaction. */
export type SeatState = Accuser & { readonly values: SeatValues };

/** The keys of the validator on this machine. @throws OperatorError */
async function localKeys(values: SeatValues, context: Context): Promise<SeatKeys> {
  const paths = await operatorPaths(dataDirectory(context, values.dataDir));
  return nativeKeys(await readKey(paths, paths.seatKey));
}

/** Like `localKeys`, but returns null on a machine without a validator, such as the owner's. */
function localKeysIfAny(values: SeatValues, context: Context): Promise<SeatKeys | null> {
  return localKeys(values, context).catch((error: unknown) => {
    const isAbsent = error instanceof ProtocolError && /^(KEY|HOME)_MISSING$/.test(error.code);
    // A data directory that was given explicitly is expected to contain a key.
    if (isAbsent && dataDirectory(context, values.dataDir) === null) return null;
    throw error;
  });
}

/** @throws CliError SEATS_FIXED; the errors of {@link withOwner} */
export function withSeats<T>(
  values: SeatValues,
  context: Context,
  act: (session: SeatState) => Promise<T>,
): Promise<T> {
  return withOwner(values, context, (session) => {
    if (session.epoch.ends === null)
      throw catalogued('SEATS_FIXED', 'the seats of this network never change');
    return act(session);
  });
}

/** @throws OperatorError for missing keys; others */
export async function withOwner<T>(
  values: SeatValues,
  context: Context,
  act: (session: SeatState) => Promise<T>,
): Promise<T> {
  const { keyFile } = values;
  const owner =
    keyFile === undefined ? await localKeysIfAny(values, context) : await keysIn(keyFile, context);
  if (owner === null)
    throw catalogued(
      'KEY_MISSING',
      'this computer has no validator key, and no owner key was given',
      'As the owner of a seat, add --key-file FILE. On a validator’s computer, give its --data-dir, or run `anwansi node init`.',
    );
  return askNode(values, context, async (client) => {
    const { signal } = context;
    // This does not wait for chain time, because an accusation cannot.
    await awaitLatestBlocks(client, { signal: context.signal, catchingUp: context.output.note });
    const [epoch, genesis] = await Promise.all([
      client.epoch({ signal }),
      client.genesis({ signal }),
    ]);
    return act({ client, context, values, genesis, owner, epoch });
  });
}

/** The keys that the owner will register: from an offer file, or else from this machine. */
async function offered({ values, context, genesis, owner }: SeatState): Promise<SeatOffer> {
  const network = networkId(genesis);
  if (values.offer !== undefined) return readOffer(values.offer, owner.publicKey, network);
  const keys = await localKeysIfAny(values, context);
  if (keys !== null) return offerSeat(keys, owner.publicKey, network);
  throw catalogued(
    'SEAT_WITHOUT_CONSENT',
    'this computer has no validator key, and no offer was given',
    `On the validator’s computer: anwansi node offer --owner ${hex(owner.publicKey)} --out offer.json\nThen add --offer offer.json here. If this is that computer, give its --data-dir, or run \`anwansi node init\`.`,
  );
}

const voteKinds: readonly Action['kind'][] = ['admit', 'restrict', 'expel'];

/** Submits an action. Returns the transaction's JSON fields, its cost, and the updated epoch. */
export async function orderSeatAction(
  { client, context, owner, values }: SeatState,
  action: Action,
  otherwise?: string,
) {
  if (voteKinds.includes(action.kind))
    context.output.repeating(() => 'A vote is safe to repeat, because it counts only once.');
  const outcome = await orderActions(client, owner, [action], context, {
    priceLimit: priceLimitOf(values),
    otherwise,
  });
  const { id: transaction, height, price } = outcome;
  const epoch = await client.epoch({ signal: context.signal });
  const document = { transaction, height, owner: hex(owner.publicKey), price: String(price) };
  return { document, cost: costText(outcome), epoch };
}

const seatWith = ({ seats }: EpochView, key: string): EpochSeat | undefined =>
  seats.find((one) => one.key === key);

export const nodeOffer = defineCommand({
  name: 'node offer',
  summary: 'Write an offer that lets an account on another computer request a seat for this node.',
  examples: [
    [
      'anwansi node offer --owner 2f… --out offer.json',
      'Run this on the node. The file is not secret; the owner passes it to `node join` or `node rekey`.',
    ],
  ],
  options: {
    ...nodeOptions,
    dataDir: dataDirOption,
    owner: { kind: 'text', placeholder: 'KEY', describe: 'Public key of the account.' },
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: `Output file (default: ${defaultOfferFile}).`,
    },
  },
  ignoresSaved: ownNodeOptions,
  run: async (context, values) => {
    const { owner: named, out = context.resolvePath(defaultOfferFile) } = values;
    if (named === undefined)
      throw usageError('missing --owner', 'Add --owner KEY, as `anwansi account key` prints it.');
    const keys = await localKeys(values, context);
    return withSeats(values, context, async ({ genesis }) => {
      const owner = await accountKey(named, genesis);
      const network = networkId(genesis);
      await writeTarget(out, utf8(formatOffer(offerSeat(keys, owner, network), owner, network)));
      context.output.result(
        { offer: out, key: hex(keys.publicKey), owner: hex(owner), network: hex(network) },
        `made ${out}. With it the owner runs: anwansi node join --offer ${shellWord(basename(out))} --key-file FILE`,
      );
    });
  },
});

export const nodeJoin = defineCommand({
  name: 'node join',
  writes: true,
  summary: 'Stake a bond to make this node a validator. It may replace a silent validator.',
  examples: [
    ['anwansi node join --bond 1000 --key-file owner.key', 'Run this on the node.'],
    ['anwansi node join --offer offer.json --key-file owner.key', 'On the owner’s computer.'],
    ['anwansi node join', 'With the minimum bond, from the account of the node’s own key.'],
    ['anwansi node join --replace-keys --key-file owner.key', 'In place of a lost computer.'],
  ],
  options: {
    ...seatOptions,
    priceLimit,
    offer: offerOption,
    bond: {
      kind: 'text',
      placeholder: 'TOKENS',
      describe:
        'Tokens to stake until the seat has left (default: the minimum bond of the network).',
    },
    replaceKeys: {
      kind: 'flag',
      describe: 'Take over a seat of the owner whose keys were lost, as `node rekey` does.',
    },
    seat: seatOption('with --replace-keys, the only one that the account owns'),
  },
  ignoresSaved: ownNodeOptions,
  run: async (context, values) => {
    const { bond, seat, replaceKeys: replaces } = values;
    if (replaces && bond !== undefined)
      throw usageError('a seat keeps its bond when its keys are replaced', 'Leave out --bond.');
    if (!replaces && seat !== undefined)
      throw usageError(
        'a new validator cannot choose its seat',
        'Add --replace-keys, or leave out --seat.',
      );
    return withSeats(values, context, (session) =>
      replaces ? replaceKeys(session, seat) : askForSeat(session, bond),
    );
  },
});

async function askForSeat(session: SeatState, staked: string | undefined): Promise<void> {
  const { context, epoch } = session;
  const { seat, consent } = await offered(session);
  const key = hex(seat.publicKey);
  const bond = staked === undefined ? BigInt(epoch.leastBond) : parseTokens(staked, '--bond');
  checkUnseated(epoch, key);
  if (bond < BigInt(epoch.leastBond)) {
    const short = `a bond of ${bond} tokens is too low: this network asks for ${epoch.leastBond}`;
    throw catalogued('SEAT_BOND_TOO_LOW', short);
  }
  const admission = admissionOf(epoch, key);
  if (admission?.missing)
    throw catalogued(
      'SEAT_NOT_ADMITTED',
      `the key ${shortened(key)} is ${admission.text}`,
      `A guest needs no seat, and can stop here.\nAsk the owners of ${admission.missing} more to run: anwansi node admit ${key}\nThen run this command again.`,
    );
  const action = { kind: 'join', seat, consent, bond } as const;
  const otherwise = 'Or let another account own the seat: --key-file FILE.';
  const { document, cost, epoch: after } = await orderSeatAction(session, action, otherwise);
  const { joins = null } = seatWith(after, key) ?? {};
  const text = `seat ${shortened(key)} starts voting ${joins === null ? 'now' : turnText(joins)}; ${cost}, plus a bond of ${bond}`;
  context.output.result({ ...document, key, bond: String(bond), joins }, text);
  warnIfKeyDiffers(after, key, session);
}

/** @throws CliError SEAT_KEY_USED if the key already holds a seat, or is about to */
function checkUnseated(epoch: EpochView, key: string): void {
  const known = seatWith(epoch, key);
  if (known === undefined) return;
  const what = known.joins === null ? `has seat ${known.seat}` : `votes ${turnText(known.joins)}`;
  throw catalogued('SEAT_KEY_USED', `the key ${shortened(key)} ${what} already`);
}

/** Warns if the node does not have the seat's key, because the seat would then be silent. */
function warnIfKeyDiffers({ own }: EpochView, key: string, { context, values }: SeatState): void {
  // With an offer, the owner may be connected to a different node.
  if (own === key || values.offer !== undefined) return;
  context.output.warn(
    `the node that was asked ${own === null ? 'runs as an observer, without a key' : 'has another key'}: ` +
      'start one with the key of this seat before it votes (`anwansi node start`, without --observer)',
  );
}

export const nodeAdmit = defineCommand({
  name: 'node admit',
  writes: true,
  summary: 'Approve a new validator, on a network that requires admission.',
  examples: [
    ['anwansi node admit 2f… --key-file owner.key', 'For all seats of this owner.'],
    ['anwansi node admit validator.json', 'For the seat of this node, which owns itself.'],
  ],
  arguments: {
    key: { kind: 'text', describe: 'Public key of the newcomer’s seat, or its validator.json.' },
  },
  options: { ...seatOptions, priceLimit },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      const { epoch, owner } = session;
      if (epoch.admissions === undefined)
        throw catalogued('SEATS_OPEN', 'in this network anyone who stakes a bond can join');
      const bytes = await newcomerKey(values.key, session);
      const key = hex(bytes);
      checkUnseated(epoch, key);
      if (!epoch.seats.some((one) => one.owner === hex(owner.publicKey)))
        throw catalogued(
          'SEAT_UNKNOWN',
          `account ${hex(owner.publicKey)} owns no seat`,
          'Only seat owners can admit validators. Give the owner’s key with --key-file. If a founder has not run `node entrust`, its seat owns itself, so leave out --key-file on its node.',
        );
      const {
        document,
        cost,
        epoch: after,
      } = await orderSeatAction(session, { kind: 'admit', key: bytes });
      const { seats, needed, missing, text } = admissionOf(after, key)!;
      const next = missing === 0 ? ': it can run `anwansi node join`' : '';
      // If the newcomer joined immediately, its admissions have already been consumed.
      const now = seatWith(after, key) === undefined ? `is ${text}${next}` : 'has joined';
      context.output.result(
        { ...document, key, seats, needed },
        `the key ${shortened(key)} ${now}; ${cost}`,
      );
    }),
});

async function newcomerKey(named: string, { context, genesis }: SeatState): Promise<Uint8Array> {
  if (!/\.json$/i.test(named)) return accountKey(named, genesis);
  return (await readValidator(context.resolvePath(named))).seat.publicKey;
}

export const nodeAccuse = defineCommand({
  name: 'node accuse',
  writes: true,
  summary: 'Report validators that signed a receipt or proof for a future epoch.',
  examples: [
    [
      'anwansi node accuse forged.receipt --key-file owner.key',
      'Each signer loses its bond and its seat; the account gets a tenth.',
    ],
  ],
  arguments: { file: { kind: 'source', describe: 'A receipt or a state proof.' } },
  options: {
    ...seatOptions,
    keyFile: {
      ...seatOptions.keyFile,
      describe: 'Key of any account, which gets the reward. Default: the key of this node’s seat.',
    },
  },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, (session) => accuseSigners(values.file, session)),
});

export const nodeLeave = defineCommand({
  name: 'node leave',
  writes: true,
  summary: 'Give up a seat, and show how long its node must keep running.',
  examples: [
    [
      'anwansi node leave --key-file owner.key',
      'The seat of this node. Its bond comes back later.',
    ],
    [
      'anwansi node leave --seat 3 --key-file owner.key',
      'On the owner’s computer, which needs no node.',
    ],
  ],
  options: { ...seatOptions, priceLimit, seat: defaultSeat },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      const { key } = await meantSeat(values.seat, session);
      const { document, cost, epoch } = await orderSeatAction(
        session,
        { kind: 'leave', key: unhex(key)! },
        'Or just stop its node. The next validator to join replaces a silent seat, which counts as faulty until then.',
      );
      const { leaves = null } = seatWith(epoch, key) ?? {};
      const { bonds } = await session.client.account(session.owner.publicKey, context);
      const bond = bonds.find((one) => one.key === key);
      const when =
        leaves === null ? 'now' : `${turnText(leaves)}: keep its node running until then`;
      const back = bond && returnText(bond);
      context.output.result(
        { ...document, key, leaves, returns: bond?.returns ?? null },
        `seat ${shortened(key)} ends ${when}; ${cost}${back ? `\nits bond of ${bond.tokens} comes ${back}` : ''}`,
      );
    }),
});

export const nodeRekey = defineCommand({
  name: 'node rekey',
  writes: true,
  summary: 'Replace the lost keys of a seat that you own.',
  examples: [
    ['anwansi node rekey --key-file owner.key', 'On the new computer: the one seat of this owner.'],
    [
      'anwansi node rekey --seat 3 --offer offer.json --key-file owner.key',
      'On the owner’s computer: one of several.',
    ],
  ],
  options: {
    ...seatOptions,
    priceLimit,
    offer: offerOption,
    seat: seatOption('the only one that the account owns'),
  },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, (session) => replaceKeys(session, values.seat)),
});

/** Replaces the keys of one of the owner's seats. */
async function replaceKeys(session: SeatState, named: string | undefined): Promise<void> {
  const { context, owner, epoch } = session;
  const { seat, consent } = await offered(session);
  const key = hex(seat.publicKey);
  checkUnseated(epoch, key);
  const old =
    named === undefined ? onlySeat(hex(owner.publicKey), epoch) : await chosenSeat(named, epoch);
  const action = { kind: 'rekey', key: unhex(old.key)!, seat, consent } as const;
  const { document, cost, epoch: after } = await orderSeatAction(session, action);
  const { joins = null } = seatWith(after, key) ?? {};
  const when = joins === null ? 'now' : turnText(joins);
  const text = `seat ${shortened(old.key)} has the key ${shortened(key)} ${when}; ${cost}`;
  context.output.result({ ...document, key, replaced: old.key, joins }, text);
  if (old.key === hex(owner.publicKey))
    context.output.warn(
      `the old key ${shortened(old.key)} still owns the seat, so anyone who has it can take the seat back. ` +
        `With that key, now run \`anwansi node entrust --seat ${old.key} --to KEY\`. ` +
        'That cancels a pending change of keys, so the new owner must then repeat this command',
    );
  warnIfKeyDiffers(after, key, session);
}

export const nodeEntrust = defineCommand({
  name: 'node entrust',
  writes: true,
  summary: 'Transfer ownership of a seat to another account.',
  examples: [
    [
      'anwansi node entrust --to 2f…',
      'A genesis seat starts out owned by its own key. Transfer it to a key stored elsewhere.',
    ],
  ],
  options: {
    ...seatOptions,
    priceLimit,
    seat: defaultSeat,
    to: { kind: 'text', placeholder: 'KEY', describe: 'Public key of the new owner.' },
  },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      if (values.to === undefined) throw usageError('missing --to', 'Add --to KEY, a public key.');
      const to = await accountKey(values.to, session.genesis);
      const { key } = await meantSeat(values.seat, session);
      const { document, cost } = await orderSeatAction(session, {
        kind: 'entrust',
        key: unhex(key)!,
        to,
      });
      const text = `seat ${shortened(key)} belongs to ${hex(to)}; ${cost}`;
      context.output.result({ ...document, key, to: hex(to) }, text);
    }),
});

/** Selects the given seat, or else the local validator's seat, or else the owner's only seat. */
async function meantSeat(named: string | undefined, session: SeatState): Promise<EpochSeat> {
  const { values, context, owner, epoch } = session;
  if (named !== undefined) return chosenSeat(named, epoch);
  const local = await localKeysIfAny(values, context);
  return local === null
    ? onlySeat(hex(owner.publicKey), epoch)
    : chosenSeat(hex(local.publicKey), epoch);
}

/** A seat by its number in this epoch, or by the first digits of its key. @throws CliError */
export async function chosenSeat(named: string, { seats }: EpochView): Promise<EpochSeat> {
  const text = bareDigits(named);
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
  if (only === undefined) {
    const leaving = seats.some((one) => one.owner === owner) ? ' that is not already leaving' : '';
    throw catalogued('SEAT_UNKNOWN', `account ${owner} owns no seat${leaving}`);
  }
  if (others.length === 0) return only;
  const named = owned.map(({ seat, key }) => `--seat ${seat ?? key}`).join('\n');
  throw usageError(`account ${owner} owns ${owned.length} seats`, `Name one of them:\n${named}`);
}

export const seatCommands = [
  nodeOffer,
  nodeJoin,
  nodeLeave,
  nodeRekey,
  nodeEntrust,
  nodeAdmit,
  nodeAccuse,
];
