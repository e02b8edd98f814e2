/** Lists the seats that were drawn for a job, each once, with what it did. */

import { quotedName } from '../../node/base/text.ts';
import type { NamedValidator } from '../../node/verifier/validators.ts';
import type { LaneReport } from '../../protocol/receipt/job/lane.ts';
import { count, element } from '../elements.ts';

type SeatVerdict = LaneReport['seats'][number]['verdict'];

/** A symbol for each verdict, so that color is not needed; the most serious first. */
const signs: Readonly<Record<SeatVerdict, readonly [sign: string, meaning: string]>> = {
  equivocating: ['‼', 'contradicted itself'],
  dissenting: ['✗', 'reported a different result'],
  unproven: ['≠', 'repeated the result without proof of computing it'],
  unopened: ['?', 'did not show its work when asked'],
  silent: ['…', 'did not answer in time'],
  abstaining: ['–', 'declined the job'],
  agreed: ['✓', 'agreed'],
};

export function seatsView(
  lanes: readonly LaneReport[],
  named: readonly NamedValidator[],
): HTMLElement {
  const slots = lanes.flatMap(({ lane, seats }) => seats.map((slot) => ({ ...slot, lane })));
  const drawn = [...new Set(slots.map(({ seat }) => seat))].sort((a, b) => a - b);
  const rows = drawn.map((seat) => {
    const outcomes = (Object.keys(signs) as SeatVerdict[]).flatMap((verdict) => {
      const own = slots.filter((slot) => slot.seat === seat && slot.verdict === verdict);
      const parts = new Set(own.map(({ lane }) => lane)).size;
      const where = lanes.length === 1 ? '' : ` in ${count(parts, 'part')}`;
      return parts === 0 ? [] : [{ verdict, words: signs[verdict][1] + where }];
    });
    const { verdict } = outcomes[0]!;
    const name = named[seat]?.name;
    return element(
      'li',
      {},
      element('span', { className: `seat ${verdict}`, ariaHidden: 'true' }, signs[verdict][0]),
      ' ',
      name ? element('bdi', {}, quotedName(name)) : null,
      name ? ` (validator ${seat})` : `Validator ${seat}`,
      ` ${outcomes.map(({ words }) => words).join(lanes.length === 1 ? ' in one attempt, and ' : ', ')}${lanes.length === 1 && outcomes.length > 1 ? ' in another' : ''}`,
    );
  });
  // The guarantee counts those that agreed on one part, so a count of all who were asked would contradict it.
  const introduction =
    lanes.length === 1
      ? 'These validators were asked to compute it. Only those that agreed count toward the result.'
      : `The work had ${lanes.length} parts, and validators were chosen for each part separately.`;
  return element(
    'section',
    { className: 'drawn' },
    element('h2', {}, 'Who computed it'),
    element('p', {}, introduction),
    element('ul', {}, ...rows),
  );
}
