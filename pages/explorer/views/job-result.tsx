/** The result of a job: a guess while it runs, and the audit of its receipt when it has ended. */
import { useEffect, useMemo } from 'preact/hooks';
import { nullIfCode } from '../../../node/client/http/error.ts';
import type { JobView } from '../../../node/client/http/http.ts';
import { isProved } from '../../../node/verifier/report.ts';
import { hex } from '../../../protocol/bytes.ts';
import { reportView } from '../../audit/report.ts';
import { valueView } from '../../audit/result.ts';
import { count } from '../../elements.ts';
import { Download, Mount, trustName } from '../components.tsx';
import { Loaded, useLoad } from '../load.tsx';
import { node } from '../network.ts';
import { perform } from '../start-worker.ts';
import type { GuessTask } from '../workers/jobs.ts';

/** Only the page that ran a query has the proof of the tables that it read. */
export type JobFiles = { readonly receipt: Uint8Array | null; readonly tableProof?: Uint8Array };

/** A guess changes often, so a larger one is not shown. */
const guessBytesMax = 16 * 1024;

export function Result({
  job: { id, program },
  files,
}: {
  readonly job: JobView;
  readonly files: JobFiles | undefined;
}) {
  const name = `${(program?.name ?? 'job').replaceAll(/[^\p{L}\p{N}.-]+/gu, '-')}-${id.slice(0, 8)}.receipt`;
  const audited = useLoad(id, async (signal) => {
    const receipt =
      files?.receipt ??
      (await node.receipt(id, { signal }).catch(nullIfCode('RECEIPT_OF_MACHINE')));
    if (receipt === null) return null;
    const report = await perform('jobs.js', 'audit', receipt, { signal });
    // A valid receipt of any other job, or any other proof, would verify too.
    const found = report.kind === 'receipt' && report.audit.jobId && hex(report.audit.jobId);
    if (!files?.receipt && isProved(report) && found !== id)
      throw new Error('the node returned a file that is not the receipt of this job');
    return {
      receipt,
      sections: reportView(report, name, 'compare your copy on the audit page').sections,
    };
  });
  const { data } = audited;
  if (data === null)
    return (
      <p class="hint">
        According to the node, no account submitted this job, so it has no receipt of its own.
      </p>
    );
  return (
    <Loaded from={{ ...audited, data, reported: undefined }} wait="Verifying the receipt …">
      {({ receipt, sections }) => (
        <>
          <p class="actions">
            <Download name={name} bytes={receipt}>
              Save the receipt
            </Download>
            {files?.tableProof && (
              <Download name={`${name}.table`} bytes={files.tableProof}>
                Save the table proof
              </Download>
            )}
            <span class="hint">Checked in this browser against {trustName}.</span>
          </p>
          <Mount nodes={sections} />
        </>
      )}
    </Loaded>
  );
}

/** What the result would be if the currently leading values were accepted. */
export function Guess({ job: { provisional, program, parameters } }: { readonly job: JobView }) {
  const values = (provisional?.lanes ?? []).flatMap(({ leading }) => leading?.cid ?? []);
  // Long parameters arrive truncated, and would give a different result.
  if (values.length === 0 || program == null || parameters == null || parameters.endsWith('…'))
    return null;
  const { lanes, lanesAll } = provisional!.coverage;
  return (
    <Folded
      task={{ program: program.cid, parameters, values }}
      coverage={`${lanes} of ${count(lanesAll, 'lane')}`}
    />
  );
}

type FoldedProps = { readonly task: GuessTask; readonly coverage: string };

/** Folds one guess at a time. A failure is ignored, because the real result comes later. */
function Folded({ task, coverage }: FoldedProps) {
  const values = `${task.values}`;
  const { data, reload } = useLoad('guess', async (signal) => ({
    values,
    coverage,
    result: await perform('jobs.js', 'guess', task, { signal }),
  }));
  useEffect(() => {
    if (data !== undefined && data.values !== values) reload();
  }, [data, data?.values === values]);
  const nodes = useMemo(
    () => (data?.result && data.result.length <= guessBytesMax ? valueView(data.result) : null),
    [data],
  );
  return (
    nodes && (
      <div class="guess">
        <h3>Best guess so far</h3>
        <Mount nodes={nodes} />
        <p class="hint">From {data!.coverage}. It can still change.</p>
      </div>
    )
  );
}
