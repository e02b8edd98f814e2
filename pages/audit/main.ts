/**
 * The audit page: says of a receipt or a state proof whether it holds, without any network.
 *
 * The files that a reader drops or chooses are sorted by their content (`take`): a receipt, a state
 * proof, a trust file, or his own copy of a job's program or input. Each change of one of them audits
 * again (`audit`), and the report replaces the one before. The program of a receipt runs in the sandboxed worker.
 *
 * `packaging/bundle.ts` makes one HTML file of this folder. It puts in the worker's source, and the
 * meanings of the codes.
 */

import { foldAndRender } from '../../node/browser/executor.ts';
import { readInputCopy } from '../../node/client/input-copy.ts';
import { keptLike } from '../../node/outputs/link.ts';
import { memoryFile } from '../../node/program/input.ts';
import { savedText } from '../../node/saved-text.ts';
import { linkedAgain } from '../../node/wasi/link.ts';
import { moduleBytesMax } from '../../node/wasi/module.ts';
import { programOrigin } from '../../node/wasi/origin.ts';
import keeper from '../../programs/outputs/keeper-1.wasm';
import shim from '../../programs/wasi/shim-1.wasm';
import { hex, sameBytes, utf8 } from '../../protocol/brand.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { isAnswerProof } from '../../protocol/receipt/answer-proof.ts';
import { concludeAudit } from '../../protocol/receipt/audit.ts';
import { auditJobs, claimedJob, isBundle } from '../../protocol/receipt/bundle.ts';
import { TrustError } from '../../protocol/receipt/error.ts';
import { proofKindOf } from '../../protocol/receipt/kind.ts';
import { auditStateProof } from '../../protocol/receipt/state-audit.ts';
import { auditTableProof } from '../../protocol/receipt/table-audit.ts';
import { isTableProof } from '../../protocol/receipt/table-proof.ts';
import {
  devTrust,
  parseTrust,
  type Trust,
  trustTextLengthMax,
} from '../../protocol/receipt/trust.ts';
import { moduleMagic } from '../../protocol/wasm/outline.ts';
import { byId, count, visible } from '../elements.ts';
import { type Report, receiptReport, stateReport, tableReport } from './report.ts';

declare const workerSource: string;

const proofBytesMax = 512 * 1024 * 1024;

let proof: { readonly name: string; readonly bytes: Uint8Array } | null = null;
let trust: { readonly name: string; readonly trust: Trust } | null = null;
/** `supplied` is the program itself, for a receipt that only names it. */
type Copies = { input?: File[]; program?: File; supplied?: File };
let copies: Copies = {};
/** They move into each report. */
const buttons = byId('copies');
/** Number of the latest audit: a report that comes after a later one began is dropped. */
let latest = 0;

/** Whether this browser computes the digest that FIPS 180-4 gives for "abc". */
function computesRight(): boolean {
  const known = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad';
  return hex(sha256(utf8('abc'))) === known;
}

/** Takes files by what is in them, or as the reader says, and audits if there is something to audit. */
async function take(files: readonly File[], as?: keyof Copies): Promise<void> {
  const notices: string[] = [];
  const before = proof;
  const given: Copies = {};
  for (const file of files) {
    const fault = await takeFile(file, given, as).catch(() => 'cannot be read');
    if (fault !== null) notices.push(`${visible(file.name)} ${fault}.`);
  }
  // Copies belong to the receipt that they came with, or after.
  await findSupplied(files, given);
  copies = proof === before ? { ...copies, ...given } : given;
  if (proof === null || proofKindOf(proof.bytes) === 'state-proof' || isTableProof(proof.bytes)) {
    for (const { name } of Object.values(given).flat())
      notices.push(`${visible(name)} is no receipt, state proof or trust file.`);
    copies = {};
  }
  const isUseless = notices.length === files.length;
  if (isUseless && proof !== null)
    notices.push(`What you see below is still about ${visible(proof.name)}.`);
  byId('notice').textContent = notices.join(' ');
  if (isUseless) return;
  showTrust();
  await audit();
}

/** A command comes as two modules: the linked one that ran, and the original to compare. */
async function findSupplied(files: readonly File[], given: Copies): Promise<void> {
  if (given.program === undefined || !(proof && claimedJob(proof.bytes)?.lacking)) return;
  for (const file of files.filter(
    (one) => !given.input?.includes(one) && one.name !== proof!.name,
  )) {
    if (file.size > moduleBytesMax) continue;
    const bytes = new Uint8Array(await file.arrayBuffer().catch(() => new ArrayBuffer(0)));
    if (claimedJob(proof.bytes, [bytes])!.lacking === null) given.supplied = file;
    else if (sameBytes(bytes.subarray(0, moduleMagic.length), moduleMagic)) given.program = file;
  }
}

/** Why a file is of no use here; null if it was taken. What is nothing else is an input. */
async function takeFile(file: File, given: Copies, as?: keyof Copies): Promise<string | null> {
  const start = new Uint8Array(await file.slice(0, trustTextLengthMax + 1).arrayBuffer());
  const isProgram = sameBytes(start.subarray(0, moduleMagic.length), moduleMagic);
  if (as === 'program' || (as === undefined && isProgram)) {
    if (!isProgram || file.size > moduleBytesMax) return 'is no built program (.wasm)';
    given.program = file;
    return null;
  }
  if (as === undefined && (proofKindOf(start) !== null || isBundle(start) || isTableProof(start))) {
    if (file.size > proofBytesMax) return 'is larger than any receipt or state proof';
    proof = { name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) };
    return null;
  }
  if (as === undefined && isAnswerProof(start))
    return 'proves the answer of a machine: check it with anwansi verify';
  const text = savedText(start) ?? '';
  if (as === 'input' || !/^\s*\{.*"(anwansi\/trust\/\d+|headerHash)"/s.test(text)) {
    given.input = [...(given.input ?? []), file].sort((a, b) => (a.name < b.name ? -1 : 1));
    return null;
  }
  return takeTrust(file.name, text);
}

function takeTrust(name: string, text: string): string | null {
  try {
    trust = { name, trust: parseTrust(text) };
    return null;
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return `is not a valid trust file: ${visible(error.message)}`;
  }
}

/** A file that the reader has chosen as a trust file, which is never taken for anything else. */
async function takeAsTrust([file]: readonly File[]): Promise<void> {
  const start = new Uint8Array(await file!.slice(0, trustTextLengthMax + 1).arrayBuffer());
  const fault = takeTrust(file!.name, savedText(start) ?? '');
  byId('notice').textContent = fault === null ? '' : `${visible(file!.name)} ${fault}.`;
  if (fault !== null) return;
  showTrust();
  await audit();
}

async function audit(): Promise<void> {
  if (proof === null) return;
  const turn = ++latest;
  const { name, bytes } = proof;
  byId('chosen').textContent = visible(name);
  byId('choose').textContent = 'Choose another file';
  byId('report').after(buttons, byId('trust'));
  byId('report').replaceChildren();
  byId('busy').textContent = 'Checking …';
  byId('no-copies').hidden = Object.keys(copies).length === 0;
  buttons.hidden = byId('no-copies').hidden;
  // Lets the browser paint: the next step keeps it busy.
  await new Promise((resolve) => setTimeout(resolve, 40));
  const report = await reportOf(name, bytes, copies).catch((error: unknown) => `${error}`);
  if (turn !== latest) return;
  byId('busy').textContent = '';
  if (typeof report === 'string') {
    byId('notice').textContent = `No verdict: ${visible(report)}.`;
    return;
  }
  byId('report').replaceChildren(...report.sections);
  const question = byId('report').querySelector('.question');
  question?.append(buttons);
  buttons.hidden = question === null && !claimedJob(bytes)?.lacking;
  // If only the trust is missing, it is what to look at next.
  if (report.needsTrust) report.sections[0]!.after(byId('trust'));
  report.sections[0]!.focus();
}

async function reportOf(name: string, bytes: Uint8Array, given: Copies): Promise<Report> {
  if (!computesRight()) throw new Error('this browser computes a wrong SHA-256; try another one');
  const believed = trust?.trust ?? null;
  const clock = { nowMs: Date.now() };
  if (proofKindOf(bytes) === 'state-proof')
    return stateReport(auditStateProof(bytes, believed, clock));
  if (isTableProof(bytes)) return tableReport(auditTableProof(bytes, believed, clock));
  const supplied = given.supplied && new Uint8Array(await given.supplied.arrayBuffer());
  const input =
    given.input &&
    (await readInputCopy(
      bytes,
      given.input.map((file) => memoryFile(file.name, file)),
      undefined,
      undefined,
      supplied,
    ));
  const program = await comparedProgram(bytes, given, supplied);
  const found = auditJobs(bytes, believed, { ...clock, input, program, supplied });
  const fold = await foldAndRender(found.work, { workerSource });
  return receiptReport(found, concludeAudit(found, { fold }), name, {
    input: given.input?.map((file) => file.name).join(', ') ?? null,
    program: given.program?.name ?? null,
    howToGive: { input: 'drop yours on this page', program: 'drop yours on this page to compare' },
  });
}

async function comparedProgram(bytes: Uint8Array, given: Copies, supplied: Uint8Array | undefined) {
  if (given.program === undefined) return undefined;
  // A linked command does not prove which module it was made of.
  if (given.program === given.supplied)
    return programOrigin(supplied!) === null ? supplied : undefined;
  const module = new Uint8Array(await given.program.arrayBuffer());
  const ran = claimedJob(bytes, [supplied])?.program;
  return ran ? keptLike(ran, linkedAgain(module, ran, shim), keeper) : module;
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
    `${visible(name)}: network ${hex(network).slice(0, 12)} of ${count(seats.length, 'seat')}${since}. ` +
    `A job must allow for at most ${policy.loss} as the probability of a wrong result.`
  );
}

function chooseWith(id: string, use: (files: readonly File[]) => Promise<void>): void {
  const input = byId(id) as HTMLInputElement;
  input.addEventListener('change', () => {
    const files = [...(input.files ?? [])];
    // The same file may have changed when it is chosen again.
    input.value = '';
    if (files.length > 0) void use(files);
  });
}

chooseWith('file', take);
chooseWith('trust-file', takeAsTrust);
chooseWith('input-file', (files) => take(files, 'input'));
chooseWith('program-file', (files) => take(files, 'program'));
byId('no-copies').addEventListener('click', () => {
  copies = {};
  void audit();
});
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
