/** The command `node require-admission`, and the check of who may vote on a motion. */

import { hex } from '../../../protocol/bytes.ts';
import type { EpochView } from '../../client/http/http.ts';
import { priceLimit } from '../account/keys.ts';
import { ownNodeOptions } from '../connection/data-directory.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { orderSeatAction, seatOptions, withSeats } from './seat.ts';

/** @throws CliError unless the account owns a seat that is not expelled */
export function checkOwner({ motions, seats }: EpochView, owner: string): void {
  if (!seats.some((one) => one.owner === owner && !motions?.expelled.includes(one.key)))
    throw catalogued(
      'SEAT_UNKNOWN',
      `account ${owner} owns no seat that can vote`,
      'Give the key of the seat’s owner with --key-file. If a founder has not run `node entrust`, its seat owns itself, so leave out --key-file on its node.',
    );
}

export const nodeRequireAdmission = defineCommand({
  name: 'node require-admission',
  writes: true,
  summary: 'Vote to require admission for all new validators. This cannot be undone.',
  examples: [
    ['anwansi node require-admission --key-file owner.key', 'For all seats of this owner.'],
  ],
  options: { ...seatOptions, priceLimit },
  ignoresSaved: ownNodeOptions,
  run: (context, values) =>
    withSeats(values, context, async (session) => {
      checkOwner(session.epoch, hex(session.owner.publicKey));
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
