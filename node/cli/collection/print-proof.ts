/** Formats the output of programs that run over a collection: guesses, cuts and proved results. */
import { plainAssurance } from '../../../protocol/receipt/job/assurance.ts';
import { bundledProgram, exampleNames, loadProgram } from '../../authoring/load-program.ts';
import type { Collection } from '../../extras/collections/collection.ts';
import { readCuts } from '../../extras/collections/cuts.ts';
import {
  guessResult,
  machineOrder,
  type Proved,
  provedResults,
} from '../../extras/collections/prove.ts';
import { jobConfidence } from '../../verifier/confidence.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import type { Context } from '../frame/command.ts';
import { readTrust } from '../verify/read-proof.ts';

const keysShownMax = 8;

const textOf = (result: Uint8Array): string => new TextDecoder().decode(result).trimEnd();

export async function guessed(
  collection: Collection,
  name: string,
  params: string | undefined,
  { resolvePath }: Context,
): Promise<string> {
  const { bytes: program } = await loadProgram(name, resolvePath);
  return textOf((await guessResult(collection, { program, params })).result);
}

export function provedDocument(program: string, proved: Proved) {
  const { params, cut, sentence: assurance, since, job } = proved;
  return {
    program,
    params,
    result: textOf(proved.result),
    cut,
    job,
    assurance,
    certainty: plainAssurance(proved.assurance),
    since,
    final: true,
  };
}

export function provedLines(program: string, one: Proved): string[] {
  const { length } = one.since;
  const keys = [...one.since.slice(0, keysShownMax), ...(length > keysShownMax ? ['…'] : [])];
  return [
    `proved   up to cut ${one.cut}: ${program} ${one.params}`.trimEnd(),
    ...textOf(one.result)
      .split('\n')
      .map((line) => `         ${line}`),
    `         ${jobConfidence(one.assurance)}`,
    `since    ${length === 0 ? 'nothing' : `${length} ${length === 1 ? 'key' : 'keys'}: ${keys.join(' ')}`}`,
  ];
}

/** Summarizes the cuts of a collection and the results whose receipts verify. */
export async function provedSummary(
  collection: Collection,
  values: { readonly trust: string | undefined; readonly program: readonly string[] },
  context: Context,
): Promise<{ readonly document: object; readonly lines: readonly string[] }> {
  const trust = await readTrust(values.trust ?? null, context);
  const needsTrustLine = 'proved   cannot tell without --trust';
  if (trust === null && collection.definition.order?.startsWith('machine:'))
    return { document: { cuts: null, proved: null }, lines: [needsTrustLine] };
  const sequencer = trust === null ? undefined : machineOrder(trust);
  const cuts = (await readCuts(collection, sequencer)).length;
  const lines = [`cuts     ${cuts}`];
  if (cuts === 0) return { document: { cuts, proved: [] }, lines };
  if (trust === null)
    return { document: { cuts, proved: null }, lines: [...lines, needsTrustLine] };
  const names = values.program.length > 0 ? values.program : await exampleNames();
  const files = values.program.length > 0 ? names : names.map(bundledProgram);
  const loaded = await Promise.all(files.map((file) => loadProgram(file, context.resolvePath)));
  const programs = loaded.map(({ bytes }) => bytes);
  const parts = { executor: await sandboxFor(context), signal: context.signal };
  const results = await provedResults(collection, { trust, programs, sequencer, ...parts });
  const nameOf = (program: Uint8Array): string => names[programs.indexOf(program)]!;
  const proved = results.map((one) => provedDocument(nameOf(one.program), one));
  const none = 'proved   no result verifies with this trust file and these programs';
  lines.push(
    ...(proved.length === 0
      ? [none]
      : results.flatMap((one) => provedLines(nameOf(one.program), one))),
  );
  return { document: { cuts, proved }, lines };
}
