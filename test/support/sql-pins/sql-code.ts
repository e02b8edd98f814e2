/** Calls a planner and a reader that have versions of their own, as those since release 0.4.0 do. */

import type { SqlVersion } from '../../../node/engines/sql/features.ts';
import type { readTable, sqlInput } from '../../../node/engines/sql/job.ts';
import type { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import type { planQuery } from '../../../node/engines/sql/planner/plan.ts';
import type { stagePlanner } from '../../../node/engines/sql/planner/stages/plan.ts';
import type { stageParameters } from '../../../node/engines/sql/planner/stages/stage.ts';
import type { SqlTable } from '../../../node/engines/sql/table.ts';
import type { InputFile, memoryFile } from '../../../node/program/input.ts';
import { hex } from '../../../protocol/bytes.ts';
import { type PinnedVersion, type Sample, type SqlCode, sampleBytes } from './pins.ts';

export type SqlFunctions = {
  readonly memoryFile: typeof memoryFile;
  readonly readTable: typeof readTable;
  readonly sqlInput: typeof sqlInput;
  readonly parseQuery: typeof parseQuery;
  readonly planQuery: typeof planQuery;
  readonly stagePlanner: typeof stagePlanner;
  readonly stageParameters: typeof stageParameters;
};

/** Stands for the digest of a stage's broadcast pieces, which depends on the data. */
const broadcast = hex(new Uint8Array(32));
const nothing = new Uint8Array(0);

const versionsOf = (version: number) => ({
  version: version as SqlVersion,
  planner: version,
  reader: version,
});

/** @param reader - The version with which files are read. A query names its own version. */
export function sqlCode(code: SqlFunctions, reader: PinnedVersion): SqlCode {
  const parse = (text: string, version: number, options: object) =>
    code.parseQuery(text, { ...versionsOf(version), options });

  function openSample({ query: text, options, files: stored }: Sample) {
    const query = parse(text, reader, options);
    const files = stored.map(
      (file): InputFile => ({
        ...code.memoryFile(file.path, sampleBytes(file)),
        ...(file.name !== undefined && { name: file.name, isFound: true }),
      }),
    );
    return [
      { query, ...versionsOf(reader), options },
      { name: query.tables[0]!, files },
    ] as const;
  }

  return {
    planJob: ({ text, tables, options, version }) => {
      const query = parse(text, version, options);
      const [input = tables[0], ...linked] = tables.filter(({ name }) =>
        query.tables.includes(name),
      );
      const read = { input: input as SqlTable, linked: linked as SqlTable[] };
      return code.planQuery(query, { ...read, options, versions: versionsOf(version) }).parameters;
    },
    planStages: ({ text, tables, options, version }, choose) => {
      const query = parse(text, version, options);
      const read = query.tables.map((name) => tables.find((one) => one.name === name) as SqlTable);
      const { claim, stages } = code
        .stagePlanner(query, read, options, versionsOf(version))
        .plan(choose);
      return [claim, ...stages.map((stage) => code.stageParameters(stage, broadcast, claim))];
    },
    readTable: async (sample) => {
      const items: Uint8Array[] = [];
      const read = await code.readTable(...openSample(sample), {}, async (item) =>
        items.push(item),
      );
      return { ...read.reader.table(), items };
    },
    readJob: async (sample) => {
      const input = code.sqlInput(...openSample(sample), []);
      const items: Uint8Array[] = [];
      const job = { program: nothing, parameters: nothing };
      const { parameters } = await input.read(job, async ({ bytes }) => items.push(bytes));
      return [parameters!, ...items];
    },
  };
}
