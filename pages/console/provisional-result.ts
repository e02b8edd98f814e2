/** Shows what the result of a running job would be if the currently leading values were accepted. */
import type { JobView } from '../../node/client/http/http.ts';
import { valueView } from '../audit/result.ts';
import { count, element, visible } from '../elements.ts';
import type { WatchedNetwork } from './network.ts';
import { perform } from './start-worker.ts';

/** Maximum size of a guess that is shown in full. It is small because a guess changes often. */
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

  /** Folds one guess at a time. The job may be updated several times during one fold. */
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
        // Errors can be ignored, because the real result comes later.
        .catch(() => undefined)
        .finally(() => {
          isBusy = false;
        });
    },
  };
}

/** The values to fold; null if there are none yet, or the job has ended. */
function questionOf(job: JobView | null) {
  const { provisional = null, program, parameters } = job ?? {};
  const values = (provisional?.lanes ?? []).flatMap(({ leading }) => leading?.cid ?? []);
  // Long parameters arrive truncated, and would give a different result.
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
