/** Lists the lanes of a running job: how many seats agree, and what each lane waits for. */

import { seatsText } from '../../node/base/text.ts';
import type { JobView } from '../../node/client/http/http.ts';
import { count, element } from '../elements.ts';
import { clockText } from './labels.ts';

type Lane = NonNullable<JobView['provisional']>['lanes'][number];

/** Maximum number of lanes listed, unfinished ones first. */
const shownCountMax = 12;

export function laneList({ provisional }: JobView): readonly HTMLElement[] {
  const lanes = provisional?.lanes ?? [];
  if (lanes.length === 0) return [];
  const open = lanes.filter(({ accepted }) => !accepted);
  const sorted = [...open, ...lanes.filter(({ accepted }) => accepted)];
  const rest = sorted.length - shownCountMax;
  return [
    element('h3', {}, 'Lanes'),
    element(
      'p',
      { className: 'hint' },
      'A lane is a group of validators that run the same subtasks, so that their results can be compared.',
    ),
    element('ul', { className: 'lane-list' }, ...sorted.slice(0, shownCountMax).map(laneRow)),
    ...(rest > 0 ? [element('p', {}, `And ${count(rest, 'lane')} more.`)] : []),
  ];
}

function laneRow(lane: Lane): HTMLElement {
  return element(
    'li',
    {},
    element('strong', {}, `Lane ${lane.lane}`),
    element('span', {}, votesPicture(lane), laneWords(lane)),
  );
}

/** One dot for each seat that must agree, filled for each seat that does. */
function votesPicture({ votes, needed }: Lane): HTMLElement {
  const dots = Array.from({ length: Math.max(votes, needed) }, (_, at) =>
    element('i', { className: at < votes ? 'given' : '' }),
  );
  return element('span', { className: 'votes', ariaHidden: 'true' }, ...dots);
}

function laneWords({ phase, accepted, votes, needed, awaited, until }: Lane): string {
  if (accepted) return `accepted: ${count(votes, 'validator agrees', 'validators agree')}`;
  const by = until === null ? '' : `, until ${clockText(Date.parse(until))}`;
  const from = awaited.length === 0 ? '' : ` from ${seatsText(awaited, 'validator')}`;
  switch (phase) {
    case 'committing':
      return `waiting for commitments${from}${by}`;
    case 'revealing':
      return `waiting for results${from}${by}; ${votes} of ${needed} agree`;
    case 'opening':
      return `waiting for samples of the work${from}${by}; ${votes} of ${needed} agree`;
    case 'drawing':
      return `waiting for more validators to be selected; ${votes} of ${needed} agree`;
    case 'closed':
      return 'ended without a result';
  }
}
