/** Draws the lanes of one job: their parts, their validators, and what each of those did. */
import { useState } from 'preact/hooks';
import type { DrawnStatus } from '../../../node/api-schema/lane-views.ts';
import {
  conflictsText,
  type DrawnValidator,
  hasParts,
  isSplitGroup,
  isUncertified,
  type JobSplit,
  partName,
  partsOf,
  type SplitLane,
  shortResult,
  shownLanes,
  uncertifiedText,
} from '../../../node/client/split/shapes.ts';
import { howMany } from '../../../node/client/tables/text.ts';
import { nameText, useAccountName } from '../components.tsx';

/** Further lanes are shown on request, and further parts of a lane are only counted. */
const shownLaneCount = 16;
const shownPartCount = 32;

/** In the order in which a lane lists them. */
const statusTexts: Readonly<Record<DrawnStatus, string>> = {
  agreed: 'signed',
  answered: 'answered',
  working: 'working',
  dissenting: 'outvoted',
  equivocating: 'signed conflicting messages',
  unproven: 'gave no proof of computing it',
  unopened: 'did not show its work',
  'passed-over': 'passed over',
  silent: 'silent',
  abstaining: 'declined',
};

export function Lanes({ job }: { readonly job: JobSplit }) {
  const { lanes, step, state, profile } = job;
  const [limit, setLimit] = useState(shownLaneCount);
  if (lanes.length === 0)
    return (
      <p class="hint">
        {state === 'ordered' ? 'Validators are being drawn.' : 'The job ended without a result.'}
      </p>
    );
  const isDivided = hasParts(step) || isSplitGroup(job);
  return (
    <>
      <ul class={lanes.length > 1 ? 'lanes several' : 'lanes'}>
        {shownLanes(job)
          .slice(0, limit)
          .map((number) => (
            <li key={number} class={lanes[number]!.result === null ? 'lane' : 'lane accepted'}>
              {isDivided && <Parts job={job} lane={number} />}
              <Signers lane={lanes[number]!} />
              {isUncertified(job, number) && <span class="hint">{uncertifiedText}</span>}
            </li>
          ))}
      </ul>
      {lanes.length > limit && (
        <button type="button" onClick={() => setLimit(lanes.length)}>
          Show all {howMany(lanes.length, 'lane')}
        </button>
      )}
      {lanes.some(({ drawn }) => drawn.some(({ status }) => status === 'passed-over')) && (
        <p class="hint">
          “Passed over” means that other validators finished the lane first. The validator may be
          slower, or down.
        </p>
      )}
      {profile && <p class="hint">{conflictsText(profile, (key) => `“${nameText(key)}”`)}</p>}
    </>
  );
}

function Parts({ job, lane }: { readonly job: JobSplit; readonly lane: number }) {
  const parts = partsOf(job, lane);
  const count = parts.length === 0 ? 'some parts' : howMany(parts.length, 'part');
  const merges = isSplitGroup(job) && lane === 0;
  return (
    <div class="lane-parts">
      <strong>Lane {lane}</strong>{' '}
      <span class="hint">{merges ? `${count}, and the merge` : count}</span>
      <div class="chips" aria-hidden="true">
        {parts.slice(0, shownPartCount).map((part) => (
          <span key={part} class="part">
            {partName(part)}
          </span>
        ))}
        {parts.length > shownPartCount && '…'}
      </div>
    </div>
  );
}

/** One line for the validators that did the same, and signed the same result. */
function Signers({ lane: { drawn, result } }: { readonly lane: SplitLane }) {
  const accepted = result === null ? 'a failure' : shortResult(result);
  return Object.entries(statusTexts).flatMap(([status, text]) => {
    const matching = drawn.filter((one) => one.status === status);
    const distinct = new Map(matching.map((one) => [one.validator, one]));
    return [...Map.groupBy(distinct.values(), ({ signed }) => signed)].map(([hash, validators]) => (
      <div key={status + hash} class="chips">
        {validators.map((one) => (
          <Validator key={one.validator} of={one} />
        ))}
        <span class="hint" title={hash ? `The hash that was signed: ${hash}` : undefined}>
          {text} {status === 'agreed' && <code>{accepted}</code>}
        </span>
      </div>
    ));
  });
}

function Validator({ of: { validator, status, key } }: { readonly of: DrawnValidator }) {
  const name = useAccountName(key);
  return (
    <span class={`seat ${status}`} title={key}>
      <span class="unseen">validator </span>
      {validator}
      {name !== undefined && <bdi> {nameText(name)}</bdi>}
    </span>
  );
}
