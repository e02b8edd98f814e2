// Goal: a renewed checkpoint verifies files from before and after it, but none from another succession
// of seats.
// Method: use one genesis with several validly signed histories, through the library and the command.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import {
  auditReceipt,
  auditStateProof,
  type Checkpoint,
  concludeAudit,
  confirmTrust,
  formatTrust,
  parseStateProof,
  parseTrust,
  proofKindOf,
  renewTrust,
  signerSentences,
} from '../../../protocol/verify.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { renewalScene } from '../../support/receipt/renewal-scene.ts';
import { rendered } from '../../support/receipt/scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine(
  'receipt',
  linesElsewhere('receipt', [
    [75, 78],
    [96, 97],
  ]),
);

const { first, renewed, honest, forged } = renewalScene();

function told(bytes: Uint8Array, trust: Checkpoint, nowMs?: number): string {
  const options = { suite: nativeSuite, ...(nowMs === undefined ? {} : { nowMs }) };
  const { verdict, code } =
    proofKindOf(bytes) === 'state-proof'
      ? auditStateProof(bytes, trust, options)
      : concludeAudit(auditReceipt(bytes, trust, options), rendered);
  return code === null ? verdict : `${verdict} ${code}`;
}

test.each(Object.entries(honest))('%s is verified with either checkpoint', (_, bytes) => {
  expect([told(bytes, first), told(bytes, renewed)]).toEqual(['verified', 'verified']);
});

test.each(Object.entries(forged))(
  '%s fools only a reader who knows just the genesis',
  (_, bytes) => {
    expect(told(bytes, first)).toBe('verified');
    expect(told(bytes, renewed)).toBe('refuted AUDIT_OTHER_SUCCESSION');
  },
);

test('a checkpoint only moves forward', () => {
  expect(renewTrust(renewed, parseStateProof(honest.earlyProof))).toBe(renewed);
  const later = renewTrust(renewed, parseStateProof(honest.lateProof));
  expect(later.renewed).toMatchObject({ epoch: 6, changes: [{ after: 1 }, { after: 5 }] });
});

const strict = { ...renewed, policy: { ...renewed.policy, recent: true } };

test('a policy with `recent` trusts only seats whose bonds are still held', () => {
  const lastMs = renewed.renewed!.timeMs + 20_000;
  expect(told(honest.earlyReceipt, strict, lastMs)).toBe('cannot-tell AUDIT_FORMER_SEATS');
  // The same job, under a later header.
  expect(told(honest.lateReceipt, strict, lastMs)).toBe('verified');
  for (const nowMs of [lastMs + 1, undefined])
    expect(told(honest.lateProof, strict, nowMs)).toBe('cannot-tell AUDIT_TRUST_STALE');
});

test('a trust file keeps its renewal and `recent`, and errors name the invalid field', () => {
  const text = formatTrust(strict);
  expect(parseTrust(text)).toEqual(strict);
  expect(formatTrust(first)).not.toMatch(/renewed|recent/);
  for (const [right, wrong, at] of [
    ['"recent": true', '"recent": "yes"', 'policy.recent'],
    ['"epoch": 4', '"epoch": -4', 'renewed.epoch'],
    ['"after": 1', '"after": 1.5', 'renewed.changes[0].after'],
  ] as const)
    expect(() => parseTrust(text.replace(right, wrong))).toThrow(at);
});

test('`verify --renew` updates the trust file only after a successful verification', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-renewal-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'trust.json');
  const run = async (bytes: Uint8Array, words: string) => {
    writeFileSync(join(directory, 'a'), bytes);
    const { exitCode } = await runWords([verify], `verify a ${words}`.split(' '), { directory });
    return [exitCode, parseTrust(readFileSync(file, 'utf8')).renewed?.epoch];
  };
  writeFileSync(file, formatTrust(strict));
  expect(await run(honest.lateProof, '--trust trust.json --renew')).toEqual([5, 4]);
  writeFileSync(file, formatTrust(renewed));
  expect(await run(forged.cameLater, '--trust trust.json --renew')).toEqual([4, 4]);
  expect(await run(honest.lateProof, '--trust dev --renew')).toEqual([2, 4]);
  expect(await run(honest.lateProof, '--trust trust.json')).toEqual([0, 4]);
  expect(await run(honest.lateProof, '--trust trust.json --renew')).toEqual([0, 6]);
});

const warnings = (bytes: Uint8Array, trust: Checkpoint, nowMs: number): string =>
  signerSentences(auditStateProof(bytes, trust, { suite: nativeSuite, nowMs }).signers!).join('\n');

test('a renewal of an old trust file keeps its warning until a second source confirms it', () => {
  const late = parseStateProof(honest.lateProof);
  const nowMs = late.final.timeMs;
  const before = warnings(honest.lateProof, first, nowMs);
  expect(before).toContain('2 keys that have left');
  const once = renewTrust(first, late, nowMs);
  expect(parseTrust(formatTrust(once))).toEqual(once);
  expect(warnings(honest.lateProof, once, nowMs)).toContain(before);
  expect(warnings(honest.lateProof, once, nowMs)).toContain('until a second source confirms it');
  expect(renewTrust(once, late, nowMs)).toBe(once);
  const strictly = { ...once, policy: { ...once.policy, recent: true } };
  expect(told(honest.lateProof, strictly, nowMs)).toBe('cannot-tell AUDIT_TRUST_STALE');

  const partly = confirmTrust(once, parseStateProof(honest.middleProof));
  expect(warnings(honest.lateProof, partly, nowMs)).toContain('a key that has left');
  expect(confirmTrust(partly, parseStateProof(honest.earlyProof))).toBe(partly);
  expect(warnings(honest.lateProof, confirmTrust(partly, late), nowMs)).toBe('');
});

test('a renewal needs no second source while the bonds of the known seats are held', () => {
  const late = parseStateProof(honest.lateProof);
  const lastMs = renewed.renewed!.timeMs + 20_000;
  expect(renewTrust(renewed, late, lastMs).renewed!.confirmed).toBeUndefined();
  expect(renewTrust(renewed, late, lastMs + 1).renewed!.confirmed).toMatchObject({ epoch: 4 });
});

test('a forged renewal cannot refute the true chain', () => {
  const spoiled = renewTrust(first, parseStateProof(forged.cameLater), Date.now());
  expect(told(honest.lateProof, spoiled)).toBe('cannot-tell AUDIT_RENEWAL_DISPUTED');
  const confirmed = confirmTrust(spoiled, parseStateProof(forged.cameLater));
  expect(told(honest.lateProof, confirmed)).toBe('refuted AUDIT_OTHER_SUCCESSION');
});

test('`--confirm` clears the warning, but not with the same file that renewed the trust', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-renewal-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'trust.json'), formatTrust(first));
  writeFileSync(join(directory, 'a'), honest.lateProof);
  const isWarned = async (...words: string[]): Promise<boolean> => {
    const line = ['verify', 'a', '--trust', 'trust.json'];
    const renewing = await runWords([verify], [...line, ...words], { directory });
    expect(renewing.exitCode).toBe(0);
    const { out } = await runWords([verify], line, { directory });
    if (words.includes('--confirm')) expect(renewing.out).toBe(out);
    return out.includes('a newer trust file');
  };
  expect(await isWarned('--renew', '--confirm')).toBe(true);
  expect(await isWarned('--renew', '--confirm')).toBe(true);
  writeFileSync(join(directory, 'a'), honest.nextProof);
  expect(await isWarned('--renew')).toBe(true);
  expect(await isWarned('--renew', '--confirm')).toBe(false);
});
