/** The stateless jobs of the demo: a SQL query, a count of primes and a count of words. */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { bundledProgram, loadProgram } from '../../authoring/load-program.ts';
import { defaultLossExponent } from '../../base/defaults.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import { openHost } from '../../job-host/host.ts';
import { findFiles } from '../../program/find-files.ts';
import { defaultFee } from '../../program/fuel.ts';
import { filesInput } from '../../program/input.ts';
import { scratchFolder } from '../connection/connect.ts';
import { type Context, flagOf } from '../frame/command.ts';
import type { JobConnection } from '../job/embedded-network.ts';
import { expectEqual, verifyOffline } from './check.ts';

const specFolder = fileURLToPath(new URL('../../../spec/', import.meta.url));
/** The number of primes below twenty million is well known. */
export const primesBelow = 20_000_000;
const primesKnown = '1270607';

const weatherFile = new URL('../../../programs/data/seattle-weather.csv', import.meta.url);
const rainQuery =
  "select strftime('%Y', date) as year, round(sum(precipitation)) as rain_mm, max(temp_max) as hottest from weather group by 1";
/** The expected result, as computed by the sqlite3 shell. */
const rainKnown = '1226,828,1233,1139';

const terms = {
  subtasks: null,
  lossExponent: defaultLossExponent,
  adversary: 'max',
  fee: defaultFee,
  // The project's tests check the laws of these programs.
  isLawful: true,
} as const;
type DemoWork = Omit<JobOptions, keyof typeof terms>;

/** The results of the three jobs, each taken from a receipt that was verified offline. */
export type DemoResults = {
  /** The year and its rain in millimeters. */
  readonly rain: readonly (readonly [string, string])[];
  readonly primes: string;
  readonly words: number;
};

export async function runJobs(connection: JobConnection, context: Context): Promise<DemoResults> {
  const run = (work: DemoWork): Promise<Uint8Array> =>
    runAndVerify({ ...terms, ...work }, connection, context);
  const example = (name: string) => loadProgram(bundledProgram(name), context.resolvePath);

  const sumRain = async (): Promise<DemoResults['rain']> => {
    const { readSqlResult } = await import('../../engines/sql/result.ts');
    context.output.detail(rainQuery);
    const { rows } = readSqlResult(await run(await rainJob()));
    expectEqual('the rain of each year', rows.map((row) => row[1]).join(), rainKnown);
    return rows.map(([year, millimeters]) => [`${year}`, `${millimeters}`]);
  };
  const countPrimes = async (): Promise<string> => {
    const parameters = `{"from":0,"to":${primesBelow}}`;
    const work = { program: await example('primes'), parameters, input: null };
    const count = new TextDecoder().decode(await run(work));
    expectEqual('the count of primes', count, primesKnown);
    return count;
  };
  const countWords = async (): Promise<number> => {
    const file = join(scratchFolder(context), 'spec.md');
    const known = await writeSpecification(file);
    const input = filesInput(await findFiles([file]));
    const work = { program: await example('wordcount'), parameters: '', input };
    const result = new TextDecoder().decode(await run(work));
    const counts = Object.values(JSON.parse(result) as Record<string, number>);
    const total = counts.reduce((sum, count) => sum + count, 0);
    expectEqual('the count of words', String(total), String(known));
    return total;
  };
  const [rain, primes, words] = await Promise.all([sumRain(), countPrimes(), countWords()]);
  return { rain, primes, words };
}

async function rainJob(): Promise<Pick<JobOptions, 'program' | 'parameters' | 'input'>> {
  const { admittedProgram } = await import('../../program/admitted.ts');
  const { sqlEngine } = await import('../../engines/sql/engine.ts');
  const { sqlJob } = await import('../../engines/sql/job.ts');
  const { parseQuery } = await import('../../engines/sql/planner/parse.ts');
  const weather = { name: 'weather', files: await findFiles([fileURLToPath(weatherFile)]) };
  const { program, input } = await sqlJob(await sqlEngine(), parseQuery(rainQuery), [weather], {});
  return { program: admittedProgram(program), parameters: '', input };
}

async function runAndVerify(
  options: JobOptions,
  connection: JobConnection,
  context: Context,
): Promise<Uint8Array> {
  const named = {
    program: options.program.name,
    input: options.input?.files.map(({ path }) => path) ?? [],
    params: options.parameters,
  };
  const { runPipeline } = await import('../../client/jobs/pipeline.ts');
  const { jobPrinter } = await import('../job/print-events.ts');
  const { badEnd } = await import('../job/print-job.ts');
  const { emit, connect, during } = jobPrinter(named, context);
  connect(connection);
  const session = { ...connection, host: openHost({ ...context, emit }), emit, option: flagOf };
  const outcome = await during(options, runPipeline(options, session));
  assert(outcome.kind === 'ended', 'the demo follows single jobs');
  const { prepared, record, audited } = outcome.job;
  if (audited === null) throw badEnd(hex(prepared.id), record.state, record.reason);
  const report = await verifyOffline(audited.receipt, context);
  expectEqual('the verdict on the receipt', report.verdict, 'verified');
  assert(report.result !== null, 'a verified job has a result');
  return report.result;
}

/** Concatenates the pages of spec/ into one file, and counts their words independently of the job. */
export async function writeSpecification(file: string): Promise<number> {
  const names = (await readdir(specFolder, { recursive: true })).filter((n) => n.endsWith('.md'));
  const pages = await Promise.all(names.sort().map((name) => readFile(join(specFolder, name))));
  const text = Buffer.concat(pages);
  await writeFile(file, text);
  return text.toString().match(/[\p{L}\p{M}\p{N}]+/gu)?.length ?? 0;
}
