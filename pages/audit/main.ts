/**
 * The audit page: says of a receipt or a state proof whether it holds, without any network.
 *
 * The files that a reader drops or chooses are sorted by their content (`take`): a receipt, a state
 * proof, or a trust file. Each change of one of them audits again (`audit`), and the report
 * replaces the one before. The program of a receipt runs in the sandboxed worker.
 *
 * `packaging/bundle.ts` makes one HTML file of this folder. It puts in the worker's source, and the
 * meanings of the codes.
 */
import { foldAndRender } from '../../node/browser/executor.ts';
import { hex, utf8 } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { isAnswerProof } from '../../protocol/receipt/answer-proof.ts';
import { auditReceipt, concludeAudit } from '../../protocol/receipt/audit.ts';
import { TrustError } from '../../protocol/receipt/error.ts';
import { proofKindOf } from '../../protocol/receipt/kind.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';
import {
  devTrust,
  parseTrust,
  type Trust,
  trustTextLengthMax,
} from '../../protocol/receipt/trust.ts';
import { byId, count, visible } from '../elements.ts';
import { type Report, receiptReport, stateReport } from './report.ts';

declare const workerSource: string;

const proofBytesMax = 512 * 1024 * 1024;

let proof: { readonly name: string; readonly bytes: Uint8Array } | null = null;
let trust: { readonly name: string; readonly trust: Trust } | null = null;
/** Number of the latest audit: a report that comes after a later one began is dropped. */
let latest = 0;

/** Whether this browser computes the digest that FIPS 180-4 gives for "abc". */
function computesRight(): boolean {
  const known = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad';
  return hex(sha256(utf8('abc'))) === known;
}

/** Takes files by what is in them, and audits if there is something to audit. */
async function take(files: readonly File[]): Promise<void> {
  const notices: string[] = [];
  for (const file of files) {
    const fault = await takeFile(file).catch(() => 'cannot be read');
    if (fault !== null) notices.push(`${visible(file.name)} ${fault}.`);
  }
  const isUseless = notices.length === files.length;
  if (isUseless && proof !== null)
    notices.push(`What you see below is still about ${visible(proof.name)}.`);
  byId('notice').textContent = notices.join(' ');
  if (isUseless) return;
  showTrust();
  await audit();
}

/** Why a file is of no use here; null if it was taken. */
async function takeFile(file: File): Promise<string | null> {
  if (file.size > proofBytesMax) return 'is larger than any receipt or state proof';
  const bytes = new Uint8Array(await file.arrayBuffer());
  if (proofKindOf(bytes) !== null) {
    proof = { name: file.name, bytes };
    return null;
  }
  if (isAnswerProof(bytes)) return 'proves the answer of a machine: check it with anwansi verify';
  const text = new TextDecoder().decode(bytes.subarray(0, trustTextLengthMax + 1));
  if (!text.trimStart().startsWith('{')) return 'is no receipt, state proof or trust file';
  try {
    trust = { name: file.name, trust: parseTrust(text) };
    return null;
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return `is not a valid trust file: ${visible(error.message)}`;
  }
}

async function audit(): Promise<void> {
  if (proof === null) return;
  const turn = ++latest;
  const { name, bytes } = proof;
  byId('chosen').textContent = visible(name);
  byId('choose').textContent = 'Choose another file';
  byId('report').after(byId('trust'));
  byId('report').replaceChildren();
  byId('busy').textContent = 'Checking …';
  // Lets the browser paint: the next step keeps it busy.
  await new Promise((resolve) => setTimeout(resolve, 40));
  const report = await reportOf(name, bytes).catch((error: unknown) => `${error}`);
  if (turn !== latest) return;
  byId('busy').textContent = '';
  if (typeof report === 'string') {
    byId('notice').textContent = `No verdict: ${visible(report)}.`;
    return;
  }
  byId('report').replaceChildren(...report.sections);
  // If only the trust is missing, it is what to look at next.
  if (report.needsTrust) report.sections[0]!.after(byId('trust'));
  report.sections[0]!.focus();
}

async function reportOf(name: string, bytes: Uint8Array): Promise<Report> {
  if (!computesRight()) throw new Error('this browser computes a wrong SHA-256; try another one');
  const believed = trust?.trust ?? null;
  const clock = { nowMs: Date.now() };
  if (proofKindOf(bytes) === 'state-proof')
    return stateReport(auditStateProof(bytes, believed, clock));
  const found = auditReceipt(bytes, believed, clock);
  const fold = await foldAndRender(found.work, { workerSource });
  return receiptReport(found, concludeAudit(found, { fold }), name);
}

function showTrust(): void {
  const isDev = trust?.trust.kind === 'dev';
  byId('trust-dev').ariaPressed = String(isDev);
  const told = trust === null ? 'None yet: nothing can be verified without it.' : trustWords(trust);
  byId('trusted').replaceChildren(told);
}

function trustWords({ name, trust: believed }: NonNullable<typeof trust>): string {
  if (believed.kind === 'dev') return 'Every development network, whose keys are public.';
  const { network, seats, policy, renewed } = believed;
  const since = renewed === undefined ? '' : ` at its start, known up to epoch ${renewed.epoch}`;
  return (
    `${visible(name)}: network ${hex(network).slice(0, 12)} of ${count(seats.length, 'validator')}${since}. ` +
    `A job must allow for at most ${policy.loss} as the probability of a wrong result.`
  );
}

function chooseWith(id: string): void {
  const input = byId(id) as HTMLInputElement;
  input.addEventListener('change', () => {
    const files = [...(input.files ?? [])];
    // The same file may have changed when it is chosen again.
    input.value = '';
    if (files.length > 0) void take(files);
  });
}

chooseWith('file');
chooseWith('trust-file');
byId('trust-dev').addEventListener('click', () => {
  trust = trust?.trust.kind === 'dev' ? null : { name: 'dev', trust: devTrust };
  showTrust();
  void audit();
});
// Files may be dropped anywhere: beside the field, the browser would leave the page to show them.
document.addEventListener('dragover', (event) => {
  event.preventDefault();
  byId('drop').classList.add('over');
});
document.addEventListener('dragleave', () => byId('drop').classList.remove('over'));
document.addEventListener('drop', (event) => {
  event.preventDefault();
  byId('drop').classList.remove('over');
  void take([...(event.dataTransfer?.files ?? [])]);
});
showTrust();
