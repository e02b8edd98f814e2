/** The command `node expel`: votes against a seat or a newcomer, or refuses a key on which it cannot vote. */

import { existsSync, statSync } from 'node:fs';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { poll } from '../../base/async.ts';
import { operatorPaths } from '../../base/paths.ts';
import { bareDigits } from '../../base/saved-text.ts';
import type { EpochView } from '../../client/http/http.ts';
import { addExpelledKey } from '../../validator/operator/expelled-keys.ts';
import { genesisOf } from '../../validator/operator/genesis.ts';
import { priceLimit } from '../account/keys.ts';
import { askNode, shortened } from '../connection/connect.ts';
import { dataDirectory, ownNodeOptions } from '../connection/data-directory.ts';
import { turnText } from '../connection/print-seats.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { leftoverLines, leftoversOf } from './leftovers.ts';
import { checkOwner } from './motions.ts';
import { chosenSeat, orderSeatAction, type SeatState, seatOptions, withSeats } from './seat.ts';

type ExpelPlace = Pick<SeatState, 'client' | 'context' | 'values'>;
/** `keys` are all known keys of the seat. */
type Expulsion = { readonly data: object; readonly text: string; readonly keys: readonly string[] };

export const nodeExpel = defineCommand({
  name: 'node expel',
  writes: true,
  summary: 'Vote to expel a validator, or shut out an admitted key that has no seat.',
  examples: [
    [
      'anwansi node expel 9c41e07b',
      'For the seat of this node. A quorum must vote within seven days.',
    ],
    ['anwansi node expel 9c41e07b --key-file owner.key', 'For all seats of this owner.'],
  ],
  arguments: {
    seat: {
      kind: 'text',
      describe: 'Public key or number of the seat, as `node status` shows them.',
    },
  },
  options: { ...seatOptions, priceLimit },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const epoch = await client.epoch({ signal: context.signal });
      const place = { client, context, values };
      const key = await keyOf(values.seat, epoch);
      const seat = epoch.seats.find((one) => one.key === key);
      const isAdmitted =
        seat === undefined && epoch.admissions?.keys.some((one) => one.key === key);
      const { data, text, keys } = await withSeats(values, context, (session) =>
        vote(key, session),
      ).catch((error: unknown) => {
        // A guest has no vote, but its own node can refuse the key.
        const hasNoVote =
          error instanceof ProtocolError && ['SEAT_UNKNOWN', 'KEY_MISSING'].includes(error.code);
        if (hasNoVote && (isAdmitted || seat?.seat === null)) return refuse(key, place);
        throw error;
      });
      const known = [...keys, ...(seat?.owner ? [seat.owner] : [])];
      // The vote is final by now, so its result is printed in any case.
      const leftovers = await ownDirectory(place)
        .then((directory) => leftoversOf(client, known, directory, context))
        .catch((error: Error) => {
          context.output.warn(`cannot list what the firm may still hold: ${error.message}`);
          return null;
        });
      const lines = leftovers === null ? [] : leftoverLines(leftovers);
      context.output.result({ ...data, leftovers }, [text, ...lines].join('\n'));
    }),
});

async function keyOf(named: string, epoch: EpochView): Promise<string> {
  const digits = bareDigits(named);
  // A seat that has just left is no longer listed, but can still connect.
  if (/^[0-9a-f]{64}$/.test(digits)) return digits;
  const admitted = epoch.admissions?.keys.filter(({ key }) => key.startsWith(digits)) ?? [];
  return chosenSeat(named, epoch).then(
    ({ key }) => key,
    (error: unknown) =>
      digits.length >= 8 && admitted.length === 1 ? admitted[0]!.key : Promise.reject(error),
  );
}

/** The data directory on this computer, as `operatorPaths` takes it; undefined if there is none for this network. */
async function ownDirectory({
  client,
  context,
  values,
}: ExpelPlace): Promise<string | null | undefined> {
  const directory = dataDirectory(context, values.dataDir);
  const paths = await operatorPaths(directory).catch(() => null);
  if (paths === null || !existsSync(paths.genesis)) return undefined;
  const { network } = await client.status({ signal: context.signal });
  return hex((await genesisOf(paths, null)).network) === network ? directory : undefined;
}

function isListed(key: string, { seats, admissions }: EpochView): boolean {
  return [...seats, ...(admissions?.keys ?? [])].some((one) => one.key === key);
}

async function vote(key: string, session: SeatState): Promise<Expulsion> {
  checkOwner(session.epoch, hex(session.owner.publicKey));
  if (session.epoch.admissions === undefined)
    throw catalogued(
      'SEATS_OPEN',
      'anyone can join this network, so an expelled validator could return with new keys',
      'First, a quorum of the owners must run: anwansi node require-admission',
    );
  const { document, cost, epoch } = await orderSeatAction(session, {
    kind: 'expel',
    key: unhex(key)!,
  });
  const { needed, expel, expelled } = epoch.motions!;
  const seats = expel.find(({ keys }) => keys.includes(key))?.seats ?? null;
  // An expulsion forgets a key that the seat had only requested.
  const keys = session.epoch.motions!.expel.find((one) => one.keys.includes(key))?.keys ?? [key];
  const passed = keys.some((one) => expelled.includes(one));
  const data = { ...document, key, passed, refused: false, seats, needed };
  // The ledger forgets a newcomer as soon as it is expelled.
  const isDropped = !passed && seats === null && !isListed(key, epoch);
  if (isDropped) {
    const text = `the key ${shortened(key)} is expelled: it has lost its admissions and any request to join; ${cost}`;
    return { data: { ...data, passed: true, leaves: null }, text, keys };
  }
  const leaves = epoch.seats.findLast((one) => keys.includes(one.key))?.leaves ?? null;
  const text = passed
    ? `seat ${shortened(key)} is expelled${leaves === null ? '' : `, and ends ${turnText(leaves)}`}; ${cost}`
    : `expelling seat ${shortened(key)} has ${seats ?? 0} of the ${needed} votes that it needs; ${cost}\nthe other owners vote with: anwansi node expel ${key}`;
  return { data: { ...data, leaves }, text, keys };
}

/** Without a vote, each node has to refuse the key itself. */
async function refuse(key: string, place: ExpelPlace): Promise<Expulsion> {
  const { client, context } = place;
  const cause = `the key ${shortened(key)} has no seat, so there is no vote on it`;
  const directory = await ownDirectory(place);
  if (directory === undefined)
    throw catalogued(
      'SEAT_UNKNOWN',
      cause,
      'Run this command on the computer of each node, with its --data-dir, to refuse the key there.',
    );
  const paths = await operatorPaths(directory);
  if ((await genesisOf(paths, null)).closed === null)
    throw catalogued(
      'SEAT_UNKNOWN',
      cause,
      'Anyone can connect to an open network. If the key joins, run this command again.',
    );
  const { uid } = statSync(paths.data);
  if ((process.getuid?.() ?? uid) !== uid)
    throw usageError(
      'the node could not read a file of this user',
      'Run this command as the node’s user.',
    );
  await addExpelledKey(paths, key);
  const isApplied = async () => {
    const { findings } = await client.health({ signal: context.signal });
    return findings.find(({ name, cause }) => name === 'refused key' && cause.includes(key));
  };
  if ((await poll(isApplied, { intervalMs: 250, timeoutMs: 15_000 })) === undefined)
    throw catalogued(
      'SEAT_UNKNOWN',
      `the key is now in ${paths.expelled}, but the node at ${client.url} does not refuse it`,
      'Check that --api and --data-dir mean the same node.',
    );
  const text = [
    `${cause}; this node now refuses it for good`,
    `it can read all data until every partner and guest has run: anwansi node expel ${key}`,
    'a node that is added later must do the same, or get a copy of the folder expelled/',
    'if it ever joins, `anwansi node doctor` reports that, and the same command votes',
  ].join('\n');
  return { data: { key, passed: false, refused: true }, text, keys: [key] };
}
