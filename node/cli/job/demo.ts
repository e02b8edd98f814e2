/** The command `demo`: three jobs on an embedded network, with receipts that are verified offline. */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultLossExponent } from '../../base/defaults.ts';
import type { JobOptions } from '../../client/jobs/prepare.ts';
import { bundledProgram, loadProgram } from '../../extras/authoring/load-program.ts';
import { openHost } from '../../job-host/host.ts';
import { findFiles } from '../../program/find-files.ts';
import { defaultFee } from '../../program/fuel.ts';
import { filesInput } from '../../program/input.ts';
import { scratchFolder } from '../connection/connect.ts';
import { type Context, defineCommand, flagOf } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import type { JobConnection } from './embedded-network.ts';
import { developmentCaveat } from './print-summary.ts';

const specFolder = fileURLToPath(new URL('../../../spec/', import.meta.url));
/** The number of primes below twenty million is well known. */
const primesBelow = 20_000_000;
const primesKnown = '1270607';

const weatherFile = new URL('../../../programs/data/seattle-weather.csv', import.meta.url);
const rainQuery =
  "select strftime('%Y', date) as year, round(sum(precipitation)) as rain_mm, max(temp_max) as hottest from weather group by 1";
/** The expected result, as computed by the sqlite3 shell. */
const rainKnown = '1226,828,1233,1139';

export const demo = defineCommand({
  name: 'demo',
  summary: 'Run a query over weather data, count primes and words, and verify the receipts.',
  examples: [['anwansi demo', 'Start seven validators on this computer and run three jobs.']],
  run: async (context) => {
    const { embeddedConnection, startNetwork } = await import('./embedded-network.ts');
    const { formatResult } = await import('../../engines/sql/format.ts');
    const { readSqlResult } = await import('../../engines/sql/result.ts');
    const { output } = context;
    const folder = scratchFolder(context);
    const text = join(folder, 'spec.md');
    const words = await writeSpecification(text);
    const networkOptions = { seats: 7, faulty: 0, fault: null, seed: null, seatsCheckLaws: false };
    const connection = await embeddedConnection(
      await startNetwork({ ...networkOptions, overLibp2p: true }, context),
      context,
    );
    const common = {
      subtasks: null,
      lossExponent: defaultLossExponent,
      adversary: '1/5',
      fee: defaultFee,
    } as const;
    output.detail(`${rainQuery}`);
    const job = { ...common, ...(await rainJob()), isLawful: true };
    const rain = readSqlResult(
      (await runAndVerify(job, join(folder, 'rain.receipt'), connection, context)).result,
    );
    expect('the rain of each year', rain.rows.map((row) => row[1]).join(), rainKnown);
    output.detail(`primes below ${primesBelow}`);
    const primes = await runAndVerify(
      {
        ...common,
        program: await loadProgram(bundledProgram('primes'), context.resolvePath),
        parameters: `{"from":0,"to":${primesBelow}}`,
        input: null,
      },
      join(folder, 'primes.receipt'),
      connection,
      context,
    );
    expect('the count of primes', primes.text, primesKnown);
    output.detail('words of the specification');
    const counted = await runAndVerify(
      {
        ...common,
        program: await loadProgram(bundledProgram('wordcount'), context.resolvePath),
        parameters: '',
        input: filesInput(await findFiles([text])),
      },
      join(folder, 'words.receipt'),
      connection,
      context,
    );
    const found = JSON.parse(counted.text) as Record<string, number>;
    const total = Object.values(found).reduce((sum, count) => sum + count, 0);
    expect('the count of words', String(total), String(words));
    const shown = [
      `Seattle's weather, by NOAA:\n${formatResult(rain, 'table')}`,
      `primes below ${primesBelow}: ${primes.text}`,
      `words of the specification: ${total}, ${Object.keys(found).length} different`,
      'all three receipts verified offline',
    ];
    output.note(developmentCaveat);
    output.result({ primes: primes.text, words: total }, shown.join('\n'));
  },
});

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
  receiptFile: string,
  connection: JobConnection,
  context: Context,
): Promise<{ readonly result: Uint8Array; readonly text: string }> {
  const named = {
    program: options.program.name,
    input: options.input?.files.map(({ path }) => path) ?? [],
    params: options.parameters,
  };
  const { runPipeline } = await import('../../client/jobs/pipeline.ts');
  const { jobPrinter } = await import('./print-events.ts');
  const { badEnd } = await import('./print-job.ts');
  const { emit, connect, during } = jobPrinter(named, context);
  connect(connection);
  const session = { ...connection, host: openHost({ ...context, emit }), emit, option: flagOf };
  const outcome = await during(options, runPipeline(options, session));
  assert(outcome.kind === 'ended', 'the demo follows single jobs');
  const { prepared, record, audited } = outcome.job;
  if (audited === null) throw badEnd(hex(prepared.id), record.state, record.reason);
  await writeFile(receiptFile, audited.receipt);
  const { verifyFile } = await import('../../verifier/verify.ts');
  const { commandHost } = await import('../verify/host.ts');
  const request = {
    name: receiptFile,
    trust: devTrust,
    copies: {},
    host: commandHost({ api: undefined, tokenFile: undefined }, context),
  };
  const conclusion = await verifyFile(new Uint8Array(await readFile(receiptFile)), request);
  const { result } = conclusion;
  if (conclusion.verdict !== 'verified' || result === null)
    throw new CliError({
      code: conclusion.code ?? 'RECEIPT_UNVERIFIED',
      message: `the receipt does not verify: ${conclusion.verdict}`,
      hint: 'This is a bug: report it with the lines above.',
      exitCode: exitCodes.refuted,
    });
  return { result, text: new TextDecoder().decode(result) };
}

function expect(what: string, found: string, known: string): void {
  if (found === known) return;
  throw new CliError({
    code: 'DEMO_MISMATCH',
    message: `${what} is ${found}, expected ${known}`,
    hint: 'This is a bug: report it with the lines above.',
    exitCode: exitCodes.refuted,
  });
}

/** Concatenates the pages of spec/ into one file, and counts their words independently of the job. */
export async function writeSpecification(file: string): Promise<number> {
  const names = (await readdir(specFolder, { recursive: true })).filter((n) => n.endsWith('.md'));
  const pages = await Promise.all(names.sort().map((name) => readFile(join(specFolder, name))));
  const text = Buffer.concat(pages);
  await writeFile(file, text);
  return text.toString().match(/[\p{L}\p{M}\p{N}]+/gu)?.length ?? 0;
}
