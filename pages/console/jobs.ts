/** The list of the latest jobs; each links to its view. */
import type { JobView } from '../../node/client/http/http.ts';
import { arrange, byId, element } from '../elements.ts';
import { clockText, jobTitle, stateWords } from './labels.ts';

export type JobList = { readonly show: (jobs: readonly JobView[]) => void };

export function openJobList(): JobList {
  const list = byId('jobs');
  const rows = new Map<string, HTMLElement>();
  const mark = (): void => {
    for (const [id, row] of rows)
      row.querySelector('a')!.ariaCurrent = id === chosenJob() ? 'true' : null;
  };
  addEventListener('hashchange', mark);
  return {
    show: (jobs) => {
      byId('jobs-panel').hidden = jobs.length === 0;
      for (const id of rows.keys()) if (!jobs.some((job) => job.id === id)) rows.delete(id);
      for (const job of jobs) {
        const row = rows.get(job.id) ?? element('li');
        // Leave an unchanged row alone, so that it keeps the focus.
        const state = `${job.state} ${jobTitle(job)}`;
        if (row.dataset.state !== state) row.replaceChildren(jobLink(job));
        row.dataset.state = state;
        rows.set(job.id, row);
      }
      arrange(
        list,
        jobs.map(({ id }) => rows.get(id)!),
      );
      mark();
    },
  };
}

function jobLink(job: JobView): HTMLElement {
  const { submittedAt, state } = job;
  const at = submittedAt == null ? '' : `, ${clockText(Date.parse(submittedAt))}`;
  return element(
    'a',
    { href: `#job=${job.id}` },
    element('span', { className: 'job-name', title: jobTitle(job) }, jobTitle(job)),
    element('span', { className: 'hint' }, `${stateWords[state].name}${at}`),
  );
}

/** The job id in the page's URL; null if no job was chosen. */
export function chosenJob(): string | null {
  return /^#job=([0-9a-f]{64})$/.exec(location.hash)?.[1] ?? null;
}
