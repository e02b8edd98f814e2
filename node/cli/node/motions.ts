/** The commands with which owners vote: `node expel` and `node require-admission`. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { bareDigits } from '../../base/saved-text.ts';
import type { EpochView } from '../../client/http/http.ts';
import { priceLimit } from '../account/keys.ts';
import { shortened } from '../connection/connect.ts';
import { ownNodeOptions } from '../connection/data-directory.ts';
import { turnText } from '../connection/print-seats.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { chosenSeat, orderSeatAction, seatOptions, withSeats } from './seat.ts';

/** @throws CliError unless the account can vote */
function checkVoter({ motions, seats }: EpochView, owner: string): void {
  if (motions === undefined)
    throw catalogued(
      'TRANSACTION_UNSUPPORTED',
      'this vote needs version 5 of the rules',
      'Switch the network to rules 5. Until then, a closed network can list a key in network.refuse.',
    );
  if (!seats.some((one) => one.owner === owner && !motions.expelled.includes(one.key)))
    throw catalogued(
      'SEAT_UNKNOWN',
      `account ${owner} owns no seat that can vote`,
      'Give an owner’s key with --key-file FILE.',
    );
}

const nodeExpel = defineCommand({
  name: 'node expel',
  summary: 'Vote to expel a validator. A quorum must vote within seven days.',
  examples: [['anwansi node expel 9c41e07b --key-file owner.key', 'For all seats of this owner.']],
  arguments: {
    seat: {
      kind: 'text',
      describe: 'Public key or number of the seat, as `node status` shows them.',
    },
  },
  options: { ...seatOptions, priceLimit },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      checkVoter(session.epoch, hex(session.owner.publicKey));
      if (session.epoch.admissions === undefined)
        throw catalogued(
          'SEATS_OPEN',
          'anyone can join this network, so an expelled validator could return with new keys',
          'First, a quorum of the owners must run: anwansi node require-admission',
        );
      // A seat that has just left is no longer listed, but can still connect.
      const digits = bareDigits(values.seat);
      const key = /^[0-9a-f]{64}$/.test(digits)
        ? digits
        : (await chosenSeat(values.seat, session.epoch)).key;
      const { document, cost, epoch } = await orderSeatAction(session, {
        kind: 'expel',
        key: unhex(key)!,
      });
      const { needed, expel, expelled } = epoch.motions!;
      const seats = expel.find(({ keys }) => keys.includes(key))?.seats ?? null;
      // An expulsion forgets a key that the seat had only requested.
      const keys = session.epoch.motions!.expel.find((one) => one.keys.includes(key))?.keys ?? [
        key,
      ];
      const passed = keys.some((one) => expelled.includes(one));
      const leaves = epoch.seats.findLast((one) => keys.includes(one.key))?.leaves ?? null;
      const text = passed
        ? `seat ${shortened(key)} is expelled${leaves === null ? '' : `, and ends ${turnText(leaves)}`}; ${cost}`
        : `expelling seat ${shortened(key)} has ${seats ?? 0} of the ${needed} votes that it needs; ${cost}\nthe other owners vote with: anwansi node expel ${key}`;
      context.output.result({ ...document, key, passed, seats, needed, leaves }, text);
    }),
});

const nodeRequireAdmission = defineCommand({
  name: 'node require-admission',
  summary: 'Vote to require admission for all new validators. This cannot be undone.',
  examples: [
    ['anwansi node require-admission --key-file owner.key', 'For all seats of this owner.'],
  ],
  options: { ...seatOptions, priceLimit },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      checkVoter(session.epoch, hex(session.owner.publicKey));
      const { document, cost, epoch } = await orderSeatAction(session, { kind: 'restrict' });
      const { needed, requireAdmission } = epoch.motions!;
      const passed = epoch.admissions !== undefined;
      const seats = passed ? null : requireAdmission;
      const text = passed
        ? 'new validators need admission with `anwansi node admit`'
        : `requiring admission has ${seats} of the ${needed} votes that it needs`;
      context.output.result({ ...document, passed, seats, needed }, `${text}; ${cost}`);
    }),
});

export const motionCommands = [nodeRequireAdmission, nodeExpel];
