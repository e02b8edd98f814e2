/** Shows one job as it runs, and the outcome of auditing its receipt. */

import type { JobView } from '../../node/client/http/http.ts';
import { retryStreamWhileDown, retryWhileDown } from '../../node/client/http/retry.ts';
import { isEnd } from '../../node/client/jobs/gateway.ts';
import { byId, count, element, visible } from '../elements.ts';
import { chosenJob } from './jobs.ts';
import { failureText, jobTitle, stateWords } from './labels.ts';
import { laneList } from './lanes.ts';
import type { WatchedNetwork } from './network.ts';
import { say } from './overview.ts';
import { openGuess } from './provisional-result.ts';
import { type JobFiles, openReceipt, type ReceiptPanel } from './receipt.ts';
import { openGrid } from './subtasks.ts';

export type JobPanel = {
  /** Shows a job, and checks its receipt as soon as it arrives. */
  readonly open: (id: string, receipt: Promise<JobFiles | null>) => void;
  /** Receives the latest jobs. The newest is shown until the reader chooses another. */
  readonly offer: (jobs: readonly JobView[]) => void;
};

export function openJobPanel(network: WatchedNetwork): JobPanel {
  let view: OpenJob | null = null;
  const open = (id: string): OpenJob => {
    if (view?.id === id) return view;
    view?.close();
    view = openJob(id, network);
    return view;
  };
  addEventListener('hashchange', () => {
    const id = chosenJob();
    if (id === null) return;
    open(id);
    byId('job').focus();
  });
  const chosen = chosenJob();
  if (chosen !== null) open(chosen);
  return {
    open: (id, receipt) => {
      // Without a new entry in the history, and without moving the focus.
      history.replaceState(null, '', `#job=${id}`);
      void open(id).receipt.expect(receipt);
    },
    offer: ([newest]) => {
      if (chosenJob() === null && newest !== undefined) open(newest.id);
    },
  };
}

type OpenJob = {
  readonly id: string;
  readonly receipt: ReceiptPanel;
  readonly close: () => void;
};

const steps = ['Order', 'Draw', 'Execute', 'Reveal', 'Settle'] as const;

function openJob(id: string, network: WatchedNetwork): OpenJob {
  const closed = new AbortController();
  const title = element('span', {}, 'Job');
  const badge = element('span', { className: 'badge' });
  const heading = element('h2', { id: 'job-title', className: 'job-title' }, title, badge);
  const state = element('p', {});
  state.role = 'status';
  const stepMarks = steps.map((step) => element('li', {}, step));
  const lanes = element('div', {});
  const guess = openGuess(network, closed.signal);
  const facts = element('p', { className: 'hint job-facts' });
  const receipt = openReceipt(id, network, closed.signal, () => {
    facts.hidden = true;
  });
  const grid = openGrid();
  const place = byId('job');
  const course = element('ol', { className: 'steps' }, ...stepMarks);
  place.replaceChildren(
    ...[heading, state, course, grid.view, lanes, guess.view, facts, ...receipt.views],
  );

  const show = (job: JobView): void => {
    const step = stepOf(job);
    say(title, jobTitle(job));
    say(badge, stateWords[job.state].name);
    badge.className = `badge ${job.state}`;
    say(state, sentenceOf(job));
    // Hide the steps of a job that ended early, since it did not go through them all.
    course.hidden = isEnd(job) && job.state !== 'settled' && job.state !== 'failed';
    for (const [at, mark] of stepMarks.entries()) {
      mark.className = at < step ? 'done' : '';
      mark.ariaCurrent = at === step ? 'step' : null;
    }
    grid.show(job);
    lanes.replaceChildren(...laneList(job));
    guess.show(job);
    say(facts, factsOf(job));
    receipt.show(job);
  };

  follow(id, network, closed.signal, show).catch((error: unknown) => {
    if (!closed.signal.aborted) say(state, failureText(error));
  });
  return {
    id,
    receipt,
    close: () => closed.abort(new Error('another job is shown')),
  };
}

async function follow(
  id: string,
  { node }: WatchedNetwork,
  signal: AbortSignal,
  show: (job: JobView) => void,
): Promise<void> {
  show(await retryWhileDown(() => node.job(id, { signal }), { signal }));
  for await (const { job } of retryStreamWhileDown(() => node.events(id, { signal }), { signal }))
    show(job);
}

/** The step that a job is in; past the last one when it has ended. */
function stepOf(job: JobView): number {
  if (isEnd(job)) return steps.length;
  if (job.state !== 'running') return job.state === 'ordered' ? 1 : 0;
  const lanes = job.provisional?.lanes ?? [];
  return lanes.some(({ phase }) => phase === 'committing') ? 2 : 3;
}

function sentenceOf(job: JobView): string {
  const { state, reason, awaits, provisional } = job;
  const { sentence } = stateWords[state];
  const isBad = state === 'expired' || state === 'voided' || state === 'failed';
  if (reason !== null && (isBad || reason.code === 'NETWORK_NO_QUORUM'))
    return `${sentence} ${visible(reason.meaning)}`;
  // For a running job, the lane list shows what each lane is waiting for.
  return awaits === null || provisional !== null ? sentence : `${sentence} ${visible(awaits)}`;
}

function factsOf({ program, items, subtasks, id }: JobView): string {
  const facts = [
    program?.name == null ? null : `Program ${visible(program.name)}`,
    items === null ? null : count(items, 'item'),
    subtasks === null ? null : count(subtasks, 'subtask'),
    `id ${id.slice(0, 12)}`,
  ];
  return facts.filter((fact) => fact !== null).join(' · ');
}
