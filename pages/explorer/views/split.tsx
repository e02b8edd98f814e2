/** The way of a version from one root to the next, and the same picture for a single job. */
import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { TransitionStep } from '../../../node/api-schema/lane-views.ts';
import { routes } from '../../../node/api-schema/routes/routes.ts';
import type { TableView } from '../../../node/api-schema/table-views.ts';
import { call } from '../../../node/client/http/json-request.ts';
import { retryWhileDown } from '../../../node/client/http/retry.ts';
import {
  groupText,
  hasLaneProof,
  type JobSplit,
  reportedSplit,
  scanText,
} from '../../../node/client/split/shapes.ts';
import { batchText, howMany, stageText } from '../../../node/client/tables/text.ts';
import { Card, Id, oneLine, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad, useRepeat } from '../load.tsx';
import { transport } from '../network.ts';
import { perform } from '../start-worker.ts';
import { Lanes } from './lanes.tsx';
import { TableLink } from './table-link.tsx';

const title = 'Who computed it';
const legend =
  'Numbers are validators. They are drawn at random until enough of them sign the same result.';

const stepTexts: Readonly<Record<TransitionStep, readonly [name: string, meaning: string]>> = {
  split: ['Split', 'Sorts the messages into parts.'],
  run: ['Run', 'The parts share no row, so lanes compute them independently.'],
  merge: ['Merge', 'Combines the parts’ results.'],
  group: ['Run', ''],
  scan: ['Scan', ''],
};

export const NodesWord = () => <span class="badge">The node’s word</span>;

function Stage({
  name,
  meaning,
  children,
}: {
  readonly name: ComponentChildren;
  readonly meaning?: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  return (
    <li>
      <div>
        <strong>{name}</strong> <div class="hint">{meaning}</div>
      </div>
      <div class="stage">{children}</div>
    </li>
  );
}

function Root({ name, root }: { readonly name: string; readonly root: string }) {
  return (
    <Stage name={name}>
      <span class="root">
        <Id id={root} />
      </span>
    </Stage>
  );
}

function Steps({ jobs }: { readonly jobs: readonly JobSplit[] }) {
  const runs = jobs.filter(({ step }) => step === 'run');
  return jobs.map((job) => {
    const [name, text] = job.step === null ? ['Job', ''] : stepTexts[job.step];
    const meaning =
      job.step === 'group' ? groupText(job) : job.step === 'scan' ? scanText(job) : text;
    const round = runs.indexOf(job) + 1;
    const link = (
      <a href={links.job(job.job)}>
        {name}
        {round > 0 && ` ${howMany(job.parts, 'part')}`}
      </a>
    );
    return (
      <Stage
        key={job.job}
        name={link}
        meaning={round > 1 ? `Round ${round}: the messages that rows have sent.` : meaning}
      >
        <Lanes job={job} />
        {!job.verified && <NodesWord />}
      </Stage>
    );
  });
}

export function VersionSplit({
  address,
  number,
}: {
  readonly address: string;
  readonly number: number;
}) {
  const split = useLoad(`${address} ${number}`, (signal) =>
    perform('tables.js', 'split', { table: address, number }, { signal }),
  );
  return (
    <Card title={title} aside={split.data?.verified && <Verified />}>
      <Loaded from={split} wait="Verifying the signatures …">
        {({ rootBefore, jobs, rootAfter, guarantee, caveat }) => (
          <>
            <ol class="way">
              <Root name="Root before" root={rootBefore} />
              <Steps jobs={jobs} />
              {rootAfter !== null && <Root name="Root after" root={rootAfter} />}
            </ol>
            <p>
              {guarantee} {jobs.length > 0 && <span class="hint">{legend}</span>}
            </p>
            {caveat !== null && <p class="banner">{caveat}</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}

async function loadJob(id: string, signal: AbortSignal) {
  const view = await retryWhileDown(
    () => call(transport, routes.jobLanes, { params: { id } }, { signal }),
    { signal },
  );
  const job = hasLaneProof(view)
    ? await perform('tables.js', 'lanes', id, { signal })
    : reportedSplit(id, view);
  return { job, table: view.table };
}

/** Until the transition has a receipt, nothing proves that these jobs belong to it. */
export function RunningSplit({ table: { address, root, run } }: { readonly table: TableView }) {
  const ended = useRef(new Map<string, JobSplit>()).current;
  const jobs = useLoad(address, async (signal) => {
    const { data } = await retryWhileDown(
      () => call(transport, routes.tableJobs, { params: { address } }, { signal }),
      { signal },
    );
    const all: JobSplit[] = [];
    for (const id of data) {
      const job = ended.get(id) ?? (await loadJob(id, signal)).job;
      if (job.verified) ended.set(id, job);
      all.push(job);
    }
    return all;
  });
  useRepeat(jobs, true);
  return (
    <Card title={title} aside={<NodesWord />}>
      <p role="status">
        {run
          ? `Running: ${oneLine(batchText(run))}, ${stageText(run)}.`
          : 'This version does not exist yet, and no batch is running.'}
      </p>
      <Loaded from={jobs}>
        {(all) => (
          <ol class="way">
            <Root name="Root before" root={root} />
            <Steps jobs={all} />
          </ol>
        )}
      </Loaded>
    </Card>
  );
}

/** Follows the lanes of a job that a final block has ordered. */
export function JobLanes({ id }: { readonly id: string }) {
  const split = useLoad(id, (signal) => loadJob(id, signal));
  const state = split.data?.job.state;
  useRepeat(split, state === 'ordered' || state === 'running');
  return (
    <Card
      title="Lanes"
      aside={split.data && (split.data.job.verified ? <Verified /> : <NodesWord />)}
    >
      <Loaded from={split}>
        {({ job, table }) => (
          <>
            <Lanes job={job} />
            <p class="hint">{legend}</p>
            {table && (
              <p>
                According to the node, this job is the step “{stepTexts[table.step][0]}”{' '}
                {table.step === 'scan' ? 'of' : 'on the way to'}{' '}
                <a href={links.version(table.address, table.version)}>
                  version {figure(table.version)}
                </a>{' '}
                of the table <TableLink address={table.address} />.
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
