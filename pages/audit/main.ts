/**
 * The audit page: verifies a receipt or a proof, without any network.
 *
 * The files that a reader drops or chooses are classified by content (`take`) as the file to verify, a
 * trust file, or the reader's own copies (`copies.ts`). Each change runs the verifier again (`audit`),
 * and the new report replaces the previous one (`report.ts`). Programs run in a sandboxed worker.
 *
 * `packaging/bundle.ts` bundles this folder into one HTML file. It embeds the worker's source and the
 * descriptions of the error codes. `anwansi node audit-page` adds a trust file to it.
 */

import { savedText } from '../../node/base/saved-text.ts';
import { workerHost } from '../../node/verifier/host.ts';
import { fileKindOf } from '../../node/verifier/kinds.ts';
import { isProved } from '../../node/verifier/report.ts';
import { type VerifyReport, verifyFile } from '../../node/verifier/verify.ts';
import keeper from '../../programs/runtime/outputs/keeper-1.wasm';
import shim1 from '../../programs/runtime/wasi/shim-1.wasm';
import shim2 from '../../programs/runtime/wasi/shim-2.wasm';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { TrustError } from '../../protocol/receipt/error.ts';
import {
  devTrust,
  parseTrust,
  type Trust,
  trustTextLengthMax,
} from '../../protocol/receipt/trust/trust.ts';
import { browserText } from '../browser-text.ts';
import { byId, count, visible } from '../elements.ts';
import { claimedNetwork } from './claim.ts';
import {
  type ChosenRole,
  isAccepted,
  isOpening,
  linkedNames,
  type PageCopy,
  requestCopies,
  roleOf,
} from './copies.ts';
import { claimView, reportView } from './report.ts';

declare const workerSource: string;

const proofBytesMax = 512 * 1024 * 1024;

/** The text of the publisher's trust file; empty unless the page was exported. */
const builtInTrust = decodeURIComponent((byId('built-in-trust') as HTMLMetaElement).content);

let proof: { readonly name: string; readonly bytes: Uint8Array } | null = null;
let trust: { readonly name: string; readonly trust: Trust } | null =
  builtInTrust === '' ? null : { name: 'Built into this page', trust: parseTrust(builtInTrust) };
let copies: readonly PageCopy[] = [];
/** Whether the last report asked for another file. The next drop then adds to the copies. */
let isFileNeeded = false;
/** False once the proof is verified, if it has no input to compare. */
let mayHaveInput = true;
/** These buttons are moved into each new report. */
const buttons = byId('copies');
/** The number of the latest audit. A report is dropped if a newer audit has started. */
let latest = 0;

/** Whether this browser computes the digest that FIPS 180-4 gives for "abc". */
function computesRight(): boolean {
  const known = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad';
  return hex(sha256(utf8('abc'))) === known;
}

/** Adds files, classified by content or in the role that the reader chose, and verifies again. */
async function take(files: readonly File[], chosen?: ChosenRole): Promise<void> {
  const notices: string[] = [];
  const note = (file: File, fault: string | null): void => {
    if (fault !== null) notices.push(`${visible(file.name)} ${fault}.`);
  };
  const before = proof;
  const others: File[] = [];
  for (const file of files) {
    const fault = chosen ? undefined : await takeProofOrTrust(file).catch(() => 'cannot be read');
    if (fault === undefined) others.push(file);
    else note(file, fault);
  }
  // A new receipt discards the copies that were given for the previous one.
  const kept = proof === before ? copies : [];
  if (proof !== before) mayHaveInput = true;
  const given: PageCopy[] = [];
  let unusedCount = notices.length;
  // Programs and side files go first, as they identify the other files. Linked files follow the input.
  const linked = proof === null ? [] : await linkedNames(proof.bytes, kept);
  const turn = ({ name }: File): number =>
    /\.(wasm|table)$/.test(name) ? 0 : linked.includes(name) ? 2 : 1;
  for (const file of others.toSorted((a, b) => turn(a) - turn(b))) {
    const role = proof && (await roleOf(file, proof.bytes, [...kept, ...given], chosen));
    if (role !== null && isAccepted(proof!.bytes, role) && (role !== 'input' || mayHaveInput)) {
      given.push({ file, role });
      if (role === 'input' && !chosen && proof === before)
        note(
          file,
          `is not a receipt or a proof, so it is taken as the input of ${visible(proof!.name)}`,
        );
      continue;
    }
    unusedCount++;
    if (!chosen && (role === null || role === 'input'))
      note(file, 'is not a receipt, a proof or a trust file, or it is damaged');
    else if (role === null) note(file, 'is not a built program (.wasm)');
    else note(file, `cannot be compared with ${visible(proof!.name)}`);
  }
  const isReplaced = (old: PageCopy): boolean =>
    given.some(
      ({ role, file }) => role === old.role && (!isFileNeeded || file.name === old.file.name),
    );
  copies = [...kept.filter((old) => !isReplaced(old)), ...given];
  const isUseless = unusedCount === files.length;
  // The reader may have meant to check this file, and would take the previous verdict for its own.
  if (isUseless && !chosen && others.length > 0) forgetProof();
  if (isUseless && proof !== null)
    notices.push(`What you see below is still about ${visible(proof.name)}.`);
  byId('notice').textContent = notices.join(' ');
  if (isUseless) return;
  showTrust();
  await audit();
}

function forgetProof(): void {
  [proof, copies] = [null, []];
  latest++;
  clearReport('Drop a receipt or a proof here', '');
}

function clearReport(title: string, status: string): void {
  byId('chosen').textContent = title;
  byId('report').after(buttons, byId('trust'));
  byId('report').replaceChildren();
  byId('busy').textContent = status;
  byId('no-copies').hidden = copies.length === 0;
  buttons.hidden = byId('no-copies').hidden;
}

/** Returns null on success, an error message, or undefined if the file is not a proof or trust file. */
async function takeProofOrTrust(file: File): Promise<string | null | undefined> {
  const start = new Uint8Array(await file.slice(0, trustTextLengthMax + 1).arrayBuffer());
  if (fileKindOf(start) !== null) {
    if (file.size > proofBytesMax) return 'is larger than any receipt or state proof';
    proof = { name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) };
    return null;
  }
  const text = savedText(start) ?? '';
  const isTrust = /^\s*\{.*"(anwansi\/trust\/\d+|headerHash)"/s.test(text);
  // The value of an opening can be any text.
  return isTrust && !(await isOpening(file)) ? takeTrust(file.name, text) : undefined;
}

function takeTrust(name: string, text: string): string | null {
  // Otherwise a forger could send a trust file along, and get VERIFIED on the publisher's website.
  if (builtInTrust !== '') return 'was ignored, because this page has its own trust file';
  try {
    trust = { name, trust: parseTrust(text) };
    return null;
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return `is not a valid trust file: ${visible(error.message)}`;
  }
}

/** Loads a file that the reader chose as a trust file. It is never treated as anything else. */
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
  byId('choose').textContent = 'Choose another file';
  clearReport(visible(name), 'Checking …');
  await painted();
  const report = await reportOf(name, bytes, trust?.trust ?? null).catch(
    (error: Error) => `${error.message}`,
  );
  if (turn !== latest) return;
  byId('busy').textContent = '';
  if (typeof report === 'string') {
    const compared = copies.map(({ file }) => file.name).join(', ');
    const subject = compared && ` after comparing ${compared}`;
    byId('notice').textContent = visible(`No verdict${subject}: ${browserText(report)}.`);
    return;
  }
  const { sections, needsTrust } = reportView(
    report,
    name,
    'if you have a copy, drop it on this page',
    trust?.trust ?? null,
    builtInTrust === '' ? {} : builtInRemedies,
  );
  byId('report').replaceChildren(...sections);
  byId('report').querySelector('.question')?.append(buttons);
  showButtons(report);
  // If only the trust file is missing, show that control next.
  if (needsTrust) sections[0]!.after(byId('trust'));
  sections[0]!.focus();
  if (report.code === 'AUDIT_NO_TRUST') await showClaim(name, bytes, turn);
}

const builtInRemedies = {
  AUDIT_OTHER_NETWORK: 'This page verifies only files from the network that its publisher chose.',
  AUDIT_TRUST_STALE: 'Ask the publisher of this page to update it.',
};

/** Lets the browser paint before the next step blocks it. */
const painted = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 40));

/** The verdict is shown first, because the file of an invented network can take very long to check. */
async function showClaim(name: string, bytes: Uint8Array, turn: number): Promise<void> {
  await painted();
  if (turn !== latest) return;
  const claimed = await reportOf(name, bytes, claimedNetwork(bytes)).catch(() => null);
  if (turn !== latest || claimed === null || !isProved(claimed)) return;
  byId('report').after(buttons);
  buttons.hidden = copies.length === 0;
  byId('report').querySelector('.question')?.remove();
  byId('trust').after(...claimView(claimed));
}

function showButtons(report: VerifyReport): void {
  const { dependencies } = report;
  mayHaveInput = !isProved(report) || dependencies.some(({ give }) => give === 'input');
  isFileNeeded = dependencies.some(({ status }) => status === 'needed' || status === 'unmatched');
  const inputs = { 'input-file': 'input', 'program-file': 'program', 'linked-file': 'file' };
  for (const [id, role] of Object.entries(inputs))
    byId(id).parentElement!.hidden = !dependencies.some(({ give }) => give === role);
  buttons.hidden = copies.length === 0 && dependencies.every(({ give }) => give === undefined);
}

async function reportOf(
  name: string,
  bytes: Uint8Array,
  trusted: Trust | null,
): Promise<VerifyReport> {
  if (!computesRight()) throw new Error('this browser computes a wrong SHA-256; try another one');
  const host = workerHost({ workerSource }, { shims: { 1: shim1, 2: shim2 }, keeper });
  try {
    return await verifyFile(bytes, {
      name,
      trust: trusted,
      ...(await requestCopies(bytes, copies)),
      trace: [],
      host,
    });
  } finally {
    host.close();
  }
}

function showTrust(): void {
  const isDev = trust?.trust.kind === 'dev';
  byId('trust-dev').ariaPressed = String(isDev);
  const description =
    trust === null ? 'Choose a network to verify receipts against.' : trustWords(trust);
  byId('trusted').replaceChildren(description);
}

function trustWords({ name, trust: trusted }: NonNullable<typeof trust>): string {
  if (trusted.kind === 'dev') return 'Every development network, whose keys are public.';
  const { network, seats, policy, renewed } = trusted;
  const since = renewed === undefined ? '' : ` at genesis, renewed up to epoch ${renewed.epoch}`;
  const agreed =
    policy.adversary === 'quorum' ? 'they needed more than two thirds of the validators, and ' : '';
  return (
    `${visible(name)}: network ${hex(network).slice(0, 12)} of ${count(seats.length, 'validator')}${since}. ` +
    `Results are accepted if ${agreed}their error probability is at most ${policy.loss}.`
  );
}

/** The explorer passes a file in the fragment, which no server sees. A link can never choose the trust file. */
async function takeFromLink(): Promise<void> {
  const [, name, text] = /^#([\w.+-]{1,200})=([\w+/]+=*)$/.exec(location.hash) ?? [];
  if (name === undefined) return;
  history.replaceState(null, '', location.pathname);
  const bytes = Uint8Array.from(atob(text!), (character) => character.charCodeAt(0));
  if (fileKindOf(bytes) !== null) await take([new File([bytes], name)]);
}

function chooseWith(id: string, use: (files: readonly File[]) => Promise<void>): void {
  const input = byId(id) as HTMLInputElement;
  input.addEventListener('change', () => {
    const files = [...(input.files ?? [])];
    // Reset, so that choosing the same file again works: it may have changed.
    input.value = '';
    if (files.length > 0) void use(files);
  });
}

chooseWith('file', take);
chooseWith('trust-file', takeAsTrust);
chooseWith('input-file', (files) => take(files, 'input'));
chooseWith('linked-file', (files) => take(files, 'file'));
chooseWith('program-file', (files) => take(files, 'program'));
byId('no-copies').addEventListener('click', () => {
  copies = [];
  byId('notice').textContent = '';
  void audit();
});
byId('trust-dev').addEventListener('click', () => {
  trust = trust?.trust.kind === 'dev' ? null : { name: 'dev', trust: devTrust };
  showTrust();
  void audit();
});
// Accept drops anywhere. Otherwise a drop outside the field would make the browser open the file.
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
if (builtInTrust !== '') {
  byId('trust').className = 'fixed';
  byId('trust-title').textContent = 'The network that this page trusts';
}
showTrust();
void takeFromLink();
