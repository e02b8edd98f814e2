/** The addresses that belong to the ledger. Tokens that are paid to `null` leave circulation. */
import { hash } from './hash.ts';

/** Machines implemented by the ledger itself. `admin` acts on the machine that its context names. */
export const builtInNames = ['create', 'admin', 'compute', 'clock', 'random', 'null'] as const;
export type BuiltInName = (typeof builtInNames)[number];

export function builtInAddress(name: BuiltInName): Uint8Array {
  return hash('machine', name);
}
