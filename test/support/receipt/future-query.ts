/** Honest receipts of a query, as a release with other SQL versions would issue them. */

import { sqlEngine } from '../../../node/engines/sql/engine.ts';
import { numberedVersions, type SqlVersions } from '../../../node/engines/sql/features.ts';
import { writeParameters } from '../../../node/engines/sql/planner/parameters.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../node/engines/sql/planner/plan.ts';
import { readClaim, writeClaim } from '../../../node/engines/sql/planner/stages/claim.ts';
import { stageProgram } from '../../../node/engines/sql/stages/engine-program.ts';
import { openProgram } from '../../../node/sandbox/executor/program.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { devWorld } from '../ledger/world.ts';

import { jobReceipts, mapStage, plannedQuery, runPlanned, stagedReceipt } from './staged-scene.ts';

/** The last rules that the verifier of 0.3.0 knows. */
const rules = 4;
export const tableFile = 'k,v\n1,20\n2,22\n';
const query = 'select sum(v) from t';

/** The query as the known release of this engine plans it. */
async function prepared({ version }: SqlVersions) {
  const versions = numberedVersions(version);
  const plan = await plannedQuery(query, { t: tableFile }, () => 0, {}, versions);
  return {
    versions,
    plan,
    claimed: readClaim(plan.claim, versions)!,
    engine: openProgram(stageProgram(await sqlEngine(versions))),
  };
}

/** @param stated - The versions in the claim. @param built - Those of the engine that ran. */
export async function stagedWith(stated: SqlVersions, built = stated): Promise<Uint8Array> {
  const { plan, claimed, engine } = await prepared(built);
  const claim = writeClaim(claimed, stated);
  const program = stageProgram(await sqlEngine(built));
  return stagedReceipt(claim, runPlanned({ ...plan, claim }, {}, engine), {
    world: devWorld(4, rules),
    program: { program },
  });
}

/** @param stated - The versions in the parameters. @param built - Those of the engine that ran. */
export async function singleJobWith(stated: SqlVersions, built = stated): Promise<Uint8Array> {
  const { versions, plan, claimed, engine } = await prepared(built);
  const settings = { versions, input: claimed.tables[0]!, linked: [], options: {} };
  const planned = new TextDecoder().decode(planQuery(parseQuery(query), settings).parameters);
  const parameters = writeParameters(JSON.parse(planned), stated);
  const [item] = plan.rows.get('t')!;
  const job = {
    parameters,
    root: listRoot([blobCid(item!)]),
    items: 1,
    values: [mapStage(parameters, item!, undefined, engine)],
  };
  return jobReceipts([job], {
    world: devWorld(4, rules),
    program: { program: await sqlEngine(built) },
  })[0]!;
}
