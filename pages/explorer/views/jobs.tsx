/** The list of jobs, and one job as it runs. */
import { useEffect, useState } from 'preact/hooks';
import type { JobView } from '../../../node/client/http/http.ts';
import { retryStreamWhileDown, retryWhileDown } from '../../../node/client/http/retry.ts';
import { isEnd } from '../../../node/client/jobs/gateway.ts';
import { count, visible } from '../../elements.ts';
import { Account, Card, Facts, Grid, Id, Page, Pager, Time } from '../components.tsx';
import { failureText, figure, jobTitle, stateWords } from '../labels.ts';
import { links, segment } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { node } from '../network.ts';
import { Guess, type JobFiles, Result } from './job-result.tsx';
import { JobLanes } from './split.tsx';

const steps = ['Order', 'Draw', 'Execute', 'Reveal', 'Settle'] as const;

const StateBadge = ({ job: { state } }: { readonly job: JobView }) => (
  <span class={`badge ${state}`}>{stateWords[state].name}</span>
);

export function JobGrid({
  jobs,
  isBrief = false,
}: {
  readonly jobs: readonly JobView[];
  readonly isBrief?: boolean;
}) {
  const rows = jobs.map((job) => [
    <a class="job-name" href={links.job(job.id)} title={jobTitle(job)}>
      <bdi>{jobTitle(job)}</bdi>
    </a>,
    <StateBadge job={job} />,
    ...(isBrief
      ? []
      : [
          job.submittedAt && <Time ms={Date.parse(job.submittedAt)} />,
          job.submitter && <Account id={job.submitter} />,
        ]),
  ]);
  return (
    <Grid
      label="jobs"
      columns={['Job', 'State', ...(isBrief ? [] : ['Submitted', 'By'])]}
      rows={rows}
      empty="Accounts have submitted no jobs yet. The jobs of a table are on the pages of its versions."
    />
  );
}

export function JobsPage({ from }: { readonly from: string | undefined }) {
  const page = useLoad(`${from}`, () => node.jobs({ cursor: from, limit: 25 }), from === undefined);
  return (
    <Page title="Jobs">
      <Card title={from ? 'Earlier jobs' : 'Latest jobs'} aside={<a href="#/run">Run a job</a>}>
        <Loaded from={page}>
          {({ data, next }) => (
            <>
              <JobGrid jobs={data} />
              <Pager
                earlier={from !== undefined && ['Latest', '#/jobs']}
                later={next !== null && ['Older', `#/jobs/from/${segment(next)}`]}
              />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function JobPage({ id }: { readonly id: string }) {
  return (
    <Page title={`Job ${id.slice(0, 12)}`}>
      <Job id={id} />
    </Page>
  );
}

/** @param files - What the page that runs the job gets at its end. Null while it has not ended. */
export function Job({
  id,
  files,
}: {
  readonly id: string;
  readonly files?: JobFiles | null | undefined;
}) {
  const [{ job, error }, setSeen] = useState<{ readonly job?: JobView; readonly error?: string }>(
    {},
  );
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const follow = async (): Promise<void> => {
      setSeen({ job: await retryWhileDown(() => node.job(id, { signal }), { signal }) });
      for await (const event of retryStreamWhileDown(() => node.events(id, { signal }), { signal }))
        setSeen({ job: event.job });
    };
    follow().catch((reason: unknown) => signal.aborted || setSeen({ error: failureText(reason) }));
    return () => stop.abort();
  }, [id]);
  if (job === undefined)
    return (
      <p class={error ? 'failure' : 'hint waiting'} role="status">
        {error ?? 'Loading …'}
      </p>
    );
  const step = stepOf(job);
  const hasReceipt = job.state === 'settled' || job.state === 'failed';
  const { program, items, subtasks, submitter, endedHeight } = job;
  return (
    <div id="job">
      <Card title={jobTitle(job)} aside={<StateBadge job={job} />}>
        <p role="status">{sentenceOf(job)}</p>
        <ol class="steps" hidden={isEnd(job) && !hasReceipt}>
          {steps.map((name, at) => (
            <li
              key={name}
              class={at < step ? 'done' : undefined}
              aria-current={at === step ? 'step' : undefined}
            >
              {name}
            </li>
          ))}
        </ol>
        <Guess job={job} />
        <Facts
          of={{
            Id: <Id id={id} href={links.job(id)} />,
            Program: program?.name && visible(program.name),
            Work:
              items === null || subtasks === null
                ? null
                : `${count(items, 'item')} in ${count(subtasks, 'subtask')}`,
            Submitter: submitter && <Account id={submitter} />,
            'Ended in block': endedHeight && (
              <a href={links.block(endedHeight)}>{figure(endedHeight)}</a>
            ),
          }}
        />
      </Card>
      {job.includedHeight !== null && <JobLanes id={id} />}
      {hasReceipt && files !== null && <Result job={job} files={files} />}
    </div>
  );
}

/** The step that a job is in; past the last one when it has ended. */
function stepOf(job: JobView): number {
  if (isEnd(job)) return steps.length;
  if (job.state !== 'running') return job.state === 'ordered' ? 1 : 0;
  return job.provisional?.lanes.some(({ phase }) => phase === 'committing') ? 2 : 3;
}

function sentenceOf({ state, reason, awaits, provisional }: JobView): string {
  const { sentence } = stateWords[state];
  const isBad = state === 'expired' || state === 'voided' || state === 'failed';
  if (reason !== null && (isBad || reason.code === 'NETWORK_NO_QUORUM'))
    return `${sentence} ${visible(reason.meaning)}`;
  // For a running job, the list of lanes shows what each is waiting for.
  return awaits === null || provisional !== null ? sentence : `${sentence} ${visible(awaits)}`;
}
