/** Logs when the seat of a node's key begins, gets another number and ends: before, and as it happens. */

import { hasEpochs } from '../../protocol/ledger/epochs/epoch-change.ts';
import { stateKeys } from '../../protocol/ledger/state.ts';
import { mapGet } from '../../protocol/merkle/map.ts';
import { epochOf } from '../api/epoch-view.ts';
import type { EpochView } from '../api-schema/schemas.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

/** The part of a log that is used here. */
type FactLog = { readonly info: (facts: object, text: string) => void };

/** The entries of the state on which it depends who has a seat, and when. */
const sources = [stateKeys.epoch(), stateKeys.members(), stateKeys.changes()];

/** Age of a final block, in milliseconds, from which on the node may have to catch up first. */
const oldMs = 20_000;

/** Looks at the last final state of a node, and logs what is new about its seat. */
export function seatLines(log: FactLog, node: AnwansiNode): () => void {
  if (!hasEpochs(node.rules)) return () => undefined;
  let seen: readonly (Uint8Array | null)[] = [];
  const tell = seatWords(log);
  return () => {
    const { map, header } = node.state().final;
    if (Date.now() - header.timeMs > oldMs) return;
    const found = sources.map((key) => mapGet(map, key));
    // An entry that did not change is the same object.
    if (found.every((value, index) => value === seen[index]) && seen.length > 0) return;
    seen = found;
    tell(epochOf(node));
  };
}

/** Logs the seat of the own key, once until something about it changes. */
export function seatWords(log: FactLog): (epoch: EpochView) => void {
  const module = 'seat';
  let told = '';
  let had = false;
  return ({ number: epoch, seats, own }) => {
    if (own === null) return;
    const mine = seats.find(({ key }) => key === own);
    const { seat = null, joins = null, leaves = null } = mine ?? {};
    const facts = JSON.stringify([seat, joins?.epoch, leaves?.epoch]);
    // While something is to change, each epoch says so again.
    const due = joins === null && leaves === null ? facts : `${epoch} ${facts}`;
    if (due === told) return;
    told = due;
    const of = seats.filter((one) => one.seat !== null).length;
    if (seat !== null) log.info({ module, epoch, seat, of }, 'this node votes with its seat');
    else if (had) log.info({ module, epoch }, 'the seat has ended: this node only observes');
    else if (joins === null)
      log.info({ module, epoch }, 'no seat yet: `anwansi node join` asks for one');
    had = seat !== null;
    if (joins !== null) log.info({ module, ...joins }, 'this node is to vote from then on');
    if (leaves !== null)
      log.info({ module, ...leaves }, 'the seat of this node ends then: keep it running');
  };
}
