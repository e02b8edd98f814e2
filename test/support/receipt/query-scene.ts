/** Issues the receipt of a small query in each form, as a submitter whose client checks nothing. */

import { verify } from '../../../node/client/index.ts';
import { sqlEngine } from '../../../node/engines/sql/engine.ts';
import {
  currentVersions,
  numberedVersions,
  type SqlVersion,
} from '../../../node/engines/sql/features.ts';
import { withTables } from '../../../node/engines/sql/linked-tables.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../node/engines/sql/planner/plan.ts';
import { readClaim } from '../../../node/engines/sql/planner/stages/claim.ts';
import type { QueryReading } from '../../../node/engines/sql/table-reader.ts';
import { mapItem, openProgram } from '../../../node/sandbox/executor/program.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import type { VerifyReport } from '../../../node/verifier/verify.ts';
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { encodeBundle } from '../../../protocol/receipt/job/bundle.ts';
import { returned } from '../../node/engines/sql/run-query.ts';
import { jobReceipts, plannedQuery, runPlanned, stagedReceipt } from './staged-scene.ts';

export type Texts = Readonly<Record<string, string>>;
type TableFiles = Readonly<Record<string, string | Uint8Array>>;

export type Submission = {
  /** `sorted` and `file` are stages with that row order. A job's input is the query's first table. */
  readonly form: 'job' | 'bundle' | 'sorted' | 'file';
  readonly query: string;
  readonly tables: Texts;
  readonly options?: QueryReading;
  /** That of a single job. */
  readonly version?: SqlVersion;
  /** Changes the parameters of a single job. */
  readonly edit?: (parameters: string) => string;
};

export async function queryReceipt(
  submission: Omit<Submission, 'tables'> & { readonly tables: TableFiles },
): Promise<Uint8Array> {
  const { form, query, tables, options = {}, edit = (text) => text } = submission;
  const plan = await plannedQuery(query, tables, () => Number(form === 'file'), options);
  if (form === 'sorted' || form === 'file') return stagedReceipt(plan.claim, runPlanned(plan));
  const [input, ...linked] = readClaim(plan.claim, currentVersions)!.tables.map((table) => ({
    ...table,
    rows: joinBytes(plan.rows.get(table.name)!),
  }));
  const versions = numberedVersions(submission.version ?? currentVersions.version);
  const planned = planQuery(parseQuery(query, { ...versions, options }), {
    input: input!,
    linked,
    options,
    versions,
  });
  const parameters = utf8(edit(new TextDecoder().decode(planned.parameters)));
  const program = withTables(await sqlEngine(versions), linked);
  const cids = [blobCid(input!.rows)];
  const values = [returned(mapItem(openProgram(program), parameters, input!.rows, fuelCallMax))];
  const job = { parameters, root: listRoot(cids), items: 1, values };
  const receipt = jobReceipts([job], { program: { program } })[0]!;
  return form === 'bundle' ? encodeBundle([{ receipt, cids }]) : receipt;
}

const executor = threadExecutor();

export function reportWith(receipt: Uint8Array, files: TableFiles): Promise<VerifyReport> {
  const input = Object.entries(files).map(([name, text]) => ({ name, data: Buffer.from(text) }));
  return verify(receipt, { trust: 'dev', input, executor });
}
