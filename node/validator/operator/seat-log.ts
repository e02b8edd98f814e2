/** Logs when a node's seat begins, is renumbered or ends, both in advance and when it happens. */

import { hasEpochs } from '../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { mapGet } from '../../../protocol/merkle/map.ts';
import type { EpochView } from '../../api-schema/schemas.ts';
import { epochOf } from '../api/epoch-view.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

/** The part of a log that is used here. */
type FactLog = { readonly info: (facts: object, text: string) => void };

/** The state entries that determine who has a seat, and when. */
const sources = [stateKeys.epoch(), stateKeys.members(), stateKeys.changes()];

/** If the last final block is older than this many milliseconds, the node may still be catching up. */
const oldMs = 20_000;

/** Returns a function that checks the node's last final state and logs any news about its seat. */
export function seatLines(log: FactLog, node: AnwansiNode): () => void {
  if (!hasEpochs(node.rules)) return () => undefined;
  let seen: readonly (Uint8Array | null)[] = [];
  const logSeat = seatWords(log);
  return () => {
    const { map, header } = node.state().final;
    if (Date.now() - header.timeMs > oldMs) return;
    const found = sources.map((key) => mapGet(map, key));
    // An entry that did not change is the same object.
    if (found.every((value, index) => value === seen[index]) && seen.length > 0) return;
    seen = found;
    logSeat(epochOf(node));
  };
}

/** Logs the seat of this node's key once, and again whenever something about it changes. */
export function seatWords(log: FactLog): (epoch: EpochView) => void {
  const module = 'seat';
  let logged = '';
  let had = false;
  return ({ number: epoch, seats, own }) => {
    if (own === null) return;
    const mine = seats.find(({ key }) => key === own);
    const { seat = null, joins = null, leaves = null } = mine ?? {};
    const facts = JSON.stringify([seat, joins?.epoch, leaves?.epoch]);
    // While a change is pending, repeat the message in every epoch.
    const due = joins === null && leaves === null ? facts : `${epoch} ${facts}`;
    if (due === logged) return;
    logged = due;
    const of = seats.filter((one) => one.seat !== null).length;
    if (seat !== null) log.info({ module, epoch, seat, of }, 'this node votes with its seat');
    else if (had) log.info({ module, epoch }, 'the seat has ended: this node only observes');
    else if (joins === null) log.info({ module, epoch }, 'no seat: this node only observes');
    had = seat !== null;
    if (joins !== null) log.info({ module, ...joins }, 'this node is scheduled to start voting');
    if (leaves !== null)
      log.info(
        { module, ...leaves },
        'this node is scheduled to leave; keep it running until then',
      );
  };
}
