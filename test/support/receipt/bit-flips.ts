/** Flips bits in a receipt from a real network, and checks whether the audit still accepts it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nativeSha256, nativeSuite } from '../../../node/base/crypto.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { harmlessProgram } from '../../fixtures/programs/hostile.ts';
import { anwansi, documentOf, newPlace } from '../cli/anwansi-process.ts';

/** The receipt of a small program, as `run` wrote it. */
export async function smallReceipt(): Promise<Uint8Array> {
  const place = newPlace();
  try {
    writeFileSync(join(place.directory, 'harmless.wasm'), harmlessProgram);
    const ended = await anwansi(['run', './harmless.wasm', '--nodes', '4', '--json'], { place });
    if (ended.exitCode !== 0) throw new Error(`the job failed:\n${ended.err}`);
    return new Uint8Array(readFileSync(documentOf(ended).data.receipt.file));
  } finally {
    place.remove();
  }
}

/** The verdict of an auditor whose sandbox would render any value successfully. */
export function verdictOf(bytes: Uint8Array): string {
  installSha256(nativeSha256);
  const audit = auditReceipt(bytes, devTrust, { suite: nativeSuite });
  return concludeAudit(audit, { fold: { kind: 'rendered', result: utf8('anything') } }).verdict;
}

/**
 * Flips every `step`-th bit.
 * @returns The number of bits flipped, and the bits whose change went undetected.
 */
export function turnBits(
  receipt: Uint8Array,
  step: number,
): { readonly turned: number; readonly free: readonly number[] } {
  const bytes = Uint8Array.from(receipt);
  const count = Math.floor((bytes.length * 8) / step);
  const free: number[] = [];
  let turned = 0;
  for (let at = 0; at < count; at++) {
    // Vary the bit within the byte, so that all eight positions are tried.
    const bit = Math.min(at * step + (at % step), bytes.length * 8 - 1);
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    if (verdictOf(bytes) === 'verified') free.push(bit);
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    turned += 1;
  }
  return { turned, free };
}
