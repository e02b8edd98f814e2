/** Shows the epoch, and which seats are joining or leaving. */
import { readinessTexts } from '../../node/api-schema/readiness-text.ts';
import { spanText } from '../../node/base/text.ts';
import type { EpochSeat, EpochView } from '../../node/client/http/http.ts';
import { byId } from '../elements.ts';
import { say, showLines } from './overview.ts';

/** Maximum number of changes listed; the rest are only counted. */
const changesShownMax = 8;

export function showEpoch(view: EpochView): void {
  const { number, ends, seats, rules } = view;
  byId('epoch').hidden = ends === null;
  if (ends === null) return;
  const ms = Date.parse(ends) - Date.now();
  const when = ms > 1_000 ? `in about ${spanText(ms)}` : 'any moment';
  const changes = seats.flatMap(changesOf);
  const stay = changes.length === 0 ? ' No validator is joining or leaving.' : '';
  say(byId('epoch-state'), `Epoch ${number} ends ${when}.${stay}`);
  const lacks = rules?.ready.some(({ version }) => version > rules.latest);
  const ready = [
    ...(rules === undefined ? [] : [`Protocol version ${rules.version}`]),
    ...readinessTexts(view),
    ...(lacks ? ['Upgrade this node: it will stop when the network switches to that version'] : []),
  ];
  say(byId('epoch-rules'), ready.map((text) => `${text}.`).join(' '));
  const more = changes.length - changesShownMax;
  const lines = more > 1 ? [...changes.slice(0, changesShownMax), `And ${more} more.`] : changes;
  showLines(byId('epoch-changes'), lines);
}

function changesOf({ seat, key, joins, leaves }: EpochSeat): readonly string[] {
  const who = seat === null ? `Key ${key.slice(0, 8)}` : `Validator ${seat}`;
  const line = (verb: string, turn: EpochSeat['joins']): readonly string[] => {
    if (turn === null) return [];
    return [
      turn.epoch === null
        ? `${who} is waiting to ${verb}.`
        : `${who} ${verb}s with epoch ${turn.epoch}.`,
    ];
  };
  return [...line('join', joins), ...line('leave', leaves)];
}
