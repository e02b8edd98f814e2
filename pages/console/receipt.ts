/** Checks the receipt of a job in this browser, and shows the verdict and the result. */

import { routes } from '../../node/api-schema/routes/routes.ts';
import type { JobView } from '../../node/client/http/http.ts';
import { JobError } from '../../node/program/job-error.ts';
import { hex } from '../../protocol/bytes.ts';
import { reportView } from '../audit/report.ts';
import { element } from '../elements.ts';
import { failureText } from './labels.ts';
import type { WatchedNetwork } from './network.ts';
import { perform } from './start-worker.ts';

/** Only the page that ran a query has the proof of the tables that it read. */
export type JobFiles = { readonly receipt: Uint8Array | null; readonly tableProof?: Uint8Array };

export type ReceiptPanel = {
  readonly views: readonly HTMLElement[];
  readonly show: (job: JobView) => void;
  /** Checks a receipt as soon as it arrives. The promise resolves to null if there will be none. */
  readonly expect: (receipt: Promise<JobFiles | null>) => Promise<void>;
};

/** @param reported - Called when there is a report, which also has the facts about the job */
export function openReceipt(
  id: string,
  { node, access }: WatchedNetwork,
  signal: AbortSignal,
  reported: () => void,
): ReceiptPanel {
  const check = element('button', { type: 'button', className: 'main', hidden: true });
  const save = element('a', { className: 'button', hidden: true }, 'Save the receipt');
  const saveTables = element('a', { className: 'button', hidden: true }, 'Save the table proof');
  const report = element('div', { className: 'report' });
  let job: JobView | null = null;
  let isExpected = false;

  const showCheck = (): void => {
    const hasReceipt = job?.state === 'settled' || job?.state === 'failed';
    check.hidden = !hasReceipt || !save.hidden;
    check.textContent = isExpected ? 'Checking …' : 'Check and show the result';
    // Not `disabled`, which would take the focus away.
    check.ariaDisabled = String(isExpected);
  };

  const audit = async (receipt: Uint8Array, requested?: string): Promise<void> => {
    const trust = await node.trust();
    const task = { kind: 'audit', access, receipt, trust } as const;
    const { report: verified } = await perform(task, 'audited', { signal });
    // A valid receipt of any other job, or any other proof, would verify too.
    const found = verified.kind === 'receipt' && verified.audit.jobId && hex(verified.audit.jobId);
    if (requested !== undefined && verified.verdict === 'verified' && found !== requested)
      throw new JobError({
        code: 'CLIENT_RECEIPT_OTHER',
        message: 'the node returned a file that is not the receipt of this job',
      });
    const name = (job?.program?.name ?? 'job').replaceAll(/[^\p{L}\p{N}.-]+/gu, '-');
    offerFile(save, `${name}-${id.slice(0, 8)}.receipt`, receipt);
    report.replaceChildren(
      ...reportView(verified, save.download, onAuditPage).sections,
      trustNote(),
    );
    reported();
  };

  /** @param requested - The job whose receipt was requested from the node. */
  const expect = async (receipt: Promise<JobFiles | null>, requested?: string): Promise<void> => {
    isExpected = true;
    showCheck();
    try {
      const files = await receipt;
      if (files?.receipt) await audit(files.receipt, requested);
      if (files?.receipt && files.tableProof)
        offerFile(saveTables, `${save.download}.table`, files.tableProof);
    } catch (error) {
      if (!signal.aborted) report.replaceChildren(failureText(error));
    }
    isExpected = false;
    showCheck();
  };

  check.addEventListener('click', async () => {
    if (isExpected) return;
    await expect(
      node.receipt(id, { signal }).then((receipt) => ({ receipt })),
      id,
    );
    (report.firstElementChild as HTMLElement | null)?.focus();
  });
  signal.addEventListener('abort', () => {
    for (const link of [
      save,
      saveTables,
      ...report.querySelectorAll<HTMLAnchorElement>('a[download]'),
    ])
      URL.revokeObjectURL(link.href);
  });
  return {
    views: [element('p', { className: 'actions' }, check, save, saveTables), report],
    show: (next) => {
      job = next;
      showCheck();
    },
    expect,
  };
}

const onAuditPage = 'compare your copy on the audit page';

/** Never a type that a browser would open as a page. */
const bytesType = 'application/octet-stream';

function offerFile(link: HTMLAnchorElement, name: string, bytes: Uint8Array): void {
  link.download = name;
  link.href = URL.createObjectURL(new Blob([bytes as BlobPart], { type: bytesType }));
  link.hidden = false;
}

function trustNote(): HTMLElement {
  return element(
    'p',
    { className: 'hint' },
    'Checked in this browser, against the trust file of this node. For an independent check, save the receipt and open it on the ',
    element('a', { href: routes.auditPage.path }, 'audit page'),
    ' with a trust file of your own.',
  );
}
