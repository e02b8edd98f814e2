/** The current planner and reader, set to a released version. */

import { readTable, sqlInput } from '../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../node/engines/sql/planner/plan.ts';
import { stagePlanner } from '../../../node/engines/sql/planner/stages/plan.ts';
import { stageParameters } from '../../../node/engines/sql/planner/stages/stage.ts';
import { memoryFile } from '../../../node/program/input.ts';
import {
  type PinnedVersion,
  type PlanPin,
  planOutcome,
  readPins,
  readSchemas,
  type SqlCode,
} from './pins.ts';
import { sqlCode } from './sql-code.ts';

export const currentCode = (version: PinnedVersion): SqlCode =>
  sqlCode(
    { memoryFile, readTable, sqlInput, parseQuery, planQuery, stagePlanner, stageParameters },
    version,
  );

/** The number of queries in each group, by version. */
const groups: Readonly<Record<PinnedVersion, Readonly<Record<string, number>>>> = {
  2: {
    'TPC-H': 22,
    flat: 90,
    'version 1': 30,
    nested: 100,
    open: 60,
    dialect: 180,
    notations: 40,
    listed: 51,
  },
  3: {
    'TPC-H': 22,
    flat: 90,
    nested: 100,
    open: 60,
    dialect: 180,
    notations: 40,
    listed: 51,
    DuckDB: 150,
    lists: 50,
    added: 60,
  },
};

/** `npm test` plans every listed query, and one in so many of the others. */
const quickStep = 10;

/** The pinned plans of a version, divided between the suites, and their comparison with the current code. */
export function pinnedPlans(version: PinnedVersion) {
  const code = currentCode(version);
  const pins = readPins<PlanPin>(version, 'plans');
  const schemas = readSchemas(version);

  /** Names each plan of the query that differs from its pin. */
  function changedPlans(pin: PlanPin, tables = schemas.get(pin.schema)!): readonly string[] {
    const query = { ...pin, tables };
    const job = planOutcome(() => [code.planJob(query)]);
    const staged = pin.staged.map(({ choices, outcome }) => {
      let asked = 0;
      const is = planOutcome(() => code.planStages(query, () => choices[asked++] ?? -1));
      return { plan: `in stages with the choices [${choices}]`, was: outcome, is };
    });
    return [{ plan: 'as one job', was: pin.job, is: job }, ...staged]
      .filter(({ was, is }) => was !== is)
      .map(({ plan, was, is }) => `${pin.title} ${plan} was ${was}, is ${is}: ${pin.text}`);
  }

  const divided = Object.entries(groups[version]).map(([group, count]) => {
    const all = pins.filter(({ title }) => title.startsWith(group));
    const step = ['listed', 'added'].includes(group) ? 1 : quickStep;
    const quick = all.filter((_, at) => at % step === 0);
    return { group, count, all, quick, rest: all.filter((pin) => !quick.includes(pin)) };
  });
  return { pins, schemas, groups: divided, changedPlans };
}
