/** Lets the result of `program check` stand in for the check before a job. */
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { lawCache } from '../../job-host/laws.ts';
import { standsForQuick } from '../../program/laws/cache.ts';
import type { Check } from '../../program/laws/check.ts';
import { lawBlob } from '../../program/laws/report.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import type { Context } from '../frame/command.ts';

/** Caches the result of `program check` if it refutes a law or can replace the check before a job. */
export async function rememberCheck(
  { report, blob }: Check,
  parameters: Uint8Array,
  context: Pick<Context, 'environment' | 'resolvePath'>,
): Promise<void> {
  if (report.verdict !== 'refuted' && (blob === null || !standsForQuick(report))) return;
  const remembered = await lawCache({ ...context, dataDir: dataDirectory(context, undefined) });
  await remembered.write(report.program as Cid, parameters, blob ?? lawBlob(report));
}
