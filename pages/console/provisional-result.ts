/** Shows what the result of a running job would be if the values that lead now were accepted. */
import type { JobView } from '../../node/client/http.ts';
import { valueView } from '../audit/result.ts';
import { count, element, visible } from '../elements.ts';
import type { WatchedNetwork } from './network.ts';
import { perform } from './tasks.ts';

/** Bytes up to which a guess is shown in full: it changes often. */
const shownBytesMax = 16 * 1024;
const excerptLength = 300;

export type BestGuess = {
  readonly view: HTMLElement;
  readonly show: (job: JobView) => void;
};

export function openGuess({ access }: WatchedNetwork, signal: AbortSignal): BestGuess {
  const view = element('div', { className: 'guess', hidden: true });
  let latest: JobView | null = null;
  let isBusy = false;
  let shown = '';

  /** Folds one guess at a time: while it does, the job may have gone on several times. */
  const update = async (): Promise<void> => {
    for (let asked = questionOf(latest); asked !== null; asked = questionOf(latest)) {
      const { values, lanes } = asked;
      if (`${values}` === shown) return;
      shown = `${values}`;
      const task = { kind: 'guess', access, ...asked } as const;
      const { result } = await perform(task, 'guessed', { signal });
      if (result === null || questionOf(latest) === null) continue;
      view.replaceChildren(
        element('h3', {}, 'Best guess so far'),
        ...viewOf(result),
        element('p', { className: 'hint' }, `From ${lanes}. It can still change.`),
      );
      view.hidden = false;
    }
  };
  return {
    view,
    show: (job) => {
      latest = job;
      if (job.provisional === null) view.hidden = true;
      if (isBusy) return;
      isBusy = true;
      update()
        // Nothing is lost: the result comes later.
        .catch(() => undefined)
        .finally(() => {
          isBusy = false;
        });
    },
  };
}

/** What to fold; null if there is nothing yet, or nothing any more. */
function questionOf(job: JobView | null) {
  const { provisional = null, program, parameters } = job ?? {};
  const values = (provisional?.lanes ?? []).flatMap(({ leading }) => leading?.cid ?? []);
  // Long parameters come truncated, and would give another result.
  const isWhole = parameters != null && !parameters.endsWith('…');
  if (provisional === null || values.length === 0 || program == null || !isWhole) return null;
  const { lanes, lanesAll } = provisional.coverage;
  return {
    program: program.cid,
    parameters,
    values,
    lanes: `${lanes} of ${count(lanesAll, 'lane')}`,
  };
}

function viewOf(result: Uint8Array): readonly HTMLElement[] {
  if (result.length <= shownBytesMax) return valueView(result);
  const text = new TextDecoder().decode(result.subarray(0, 4 * excerptLength));
  return [element('pre', {}, `${visible(text.slice(0, excerptLength))} …`)];
}
