/** Shows the state of the network, its seats, and its latest blocks. */

import { catchUpText } from '../../node/api-schema/catch-up-text.ts';
import { dissentTexts } from '../../node/api-schema/dissent-view.ts';
import type { NameView } from '../../node/api-schema/name-view.ts';
import { seatsText, validatorText } from '../../node/base/text.ts';
import type { BlockView, DissentView, Status } from '../../node/client/http/http.ts';
import { arrange, byId, count, element, visible } from '../elements.ts';
import { clockText } from './labels.ts';

/** Maximum seats shown individually. Beyond that, the text still says which seats are missing. */
const seatsShownMax = 100;
/** With more seats than this, each is a small square without its number. */
const seatsNumberedMax = 32;

const syncWords = {
  synced: 'The network is running.',
  syncing: 'This node is catching up with the network.',
  stalled: 'The network has stalled.',
} as const;

export function showStatus(status: Status): void {
  const { sync, reason, network, software, catchUp } = status;
  const state = byId('state');
  state.className = sync;
  const why = reason === null ? '' : ` ${visible(reason.meaning)}`;
  say(state, `${syncWords[sync]}${why}${catchUp ? ` Its ${catchUpText(catchUp)}.` : ''}`);
  showSeats(status);
  say(byId('height'), `Latest block: ${status.final.height.toLocaleString('en')}`);
  say(byId('about'), `Network ${network.slice(0, 12)}, ${visible(software)}`);
}

function showSeats({ seats, seat: own, heard, quorum }: Status): void {
  const all = Array.from({ length: seats }, (_, seat) => seat);
  const missing = all.filter((seat) => !heard.includes(seat));
  const marks = all.slice(0, seatsShownMax).map((seat) => {
    const isMissing = missing.includes(seat);
    const meaning = `Validator ${seat}${seat === own ? ', this node,' : ''} ${isMissing ? 'is missing' : 'is online'}`;
    return element(
      'li',
      { className: `seat ${isMissing ? 'silent' : 'agreed'}`, title: meaning },
      element('span', { ariaHidden: 'true' }, String(seat)),
      element('span', { className: 'unseen' }, meaning),
    );
  });
  const list = byId('seats');
  const key = `${seats} ${missing} ${own}`;
  if (list.dataset.key !== key) list.replaceChildren(...marks);
  list.dataset.key = key;
  list.classList.toggle('many', seats > seatsNumberedMax);
  const present =
    missing.length === 0 ? 'All are online.' : `Missing: ${seatsText(missing, 'validator')}.`;
  say(byId('seats-state'), `${present} A block needs ${quorum} of ${seats}.`);
}

export function showDissent(view: DissentView): void {
  const [all, ...named] = dissentTexts(view).map((text) => visible(text));
  say(byId('dissent'), `Disagreement reported by this node (not verified): ${all}.`);
  byId('dissent').hidden = named.length === 0;
  showLines(byId('dissenters'), named);
}

export function showNames(names: readonly NameView[]): void {
  byId('names-panel').hidden = names.length === 0;
  showLines(
    byId('names'),
    names.slice(0, seatsShownMax).map((one) => `Validator ${one.seat}: ${validatorText(one)}`),
  );
}

/** Sets the items of a list, unless they are unchanged. */
export function showLines(list: HTMLElement, lines: readonly string[]): void {
  if (list.textContent !== lines.join(''))
    list.replaceChildren(...lines.map((line) => element('li', {}, line)));
}

const itemWords: Readonly<Record<string, string>> = {
  job: 'job',
  commit: 'commit',
  reveal: 'reveal',
  abstain: 'abstention',
  open: 'opening',
  name: 'name',
  publish: 'publication',
};

/** Adds the new blocks that have content. Empty blocks are left out. */
export function showBlocks(blocks: readonly BlockView[]): void {
  const list = byId('blocks');
  const known = [...list.children] as HTMLElement[];
  const added = blocks.filter(
    ({ header, items }) =>
      items.length > 0 && !known.some((row) => row.dataset.hash === header.hash),
  );
  arrange(list, [...added.map(blockRow), ...known].slice(0, blocks.length));
  byId('blocks-panel').hidden = list.childElementCount === 0;
}

function blockRow({ header, items }: BlockView): HTMLElement {
  const kinds = new Map<string, number>();
  for (const { kind } of items) kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  const content = [...kinds].map(([kind, number]) =>
    count(number, itemWords[kind] ?? visible(kind)),
  );
  const row = element(
    'li',
    {},
    element('strong', {}, `Block ${header.height}`),
    element('span', {}, content.join(', ')),
    element('time', { dateTime: header.time }, clockText(header.timeMs)),
  );
  row.dataset.hash = header.hash;
  return row;
}

/** Sets the text only if it differs, because screen readers announce each change in a live region. */
export function say(place: HTMLElement, text: string): void {
  if (place.textContent !== text) place.textContent = text;
}
