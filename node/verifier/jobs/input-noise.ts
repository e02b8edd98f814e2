/** Says whether the validators masked the input of a job before they mapped it. */
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { noiseExports } from '../../../protocol/wasm/abi.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';

/** The job must have a verified result, so that its program is known to be a valid module. */
export function inputNoiseText({ job, receipt }: Audit): string {
  const encodes =
    job!.programBytes !== undefined &&
    readModule(receipt!.program).exports.some(({ name }) => noiseExports.has(name));
  return encodes
    ? 'each validator masks the items differently; an item whose masking fails runs unmasked, which a receipt does not show'
    : 'none; all validators map the same bytes, so a fault that they all share would go unnoticed';
}
