/** Checks the laws as one more test of a program, with values made from the inputs of its tests. */

import { checkLaws, quickLimits } from '../client/preflight/laws/check.ts';
import { seedLengthMax } from '../client/preflight/laws/report.ts';
import { combinesNothing, exampleLines } from '../client/preflight/laws/text.ts';
import { checkParameters } from '../program/input.ts';
import type { SandboxedProgram } from '../program/program.ts';
import type { Case } from './project.ts';
import type { TestedCase } from './test-case.ts';
import { openItems, smallerItems } from './workspace.ts';

/** @param passed - A test that has passed, so that its input and its parameters are valid. */
export async function testLaws(
  opened: SandboxedProgram,
  passed: Case,
  seed: string,
): Promise<TestedCase> {
  const given = { ...opened, parameters: checkParameters(passed.parameters) };
  const { sandboxed, items } = await openItems(given, passed.inputPath);
  const { runs, bounds } = quickLimits(opened.program);
  const { report } = await checkLaws(sandboxed, (await smallerItems(sandboxed, items)) ?? items, {
    runs,
    bounds,
    seed: seed.slice(0, seedLengthMax).toWellFormed(),
  });
  opened.signal.throwIfAborted();
  const { verdict, example, tried } = report;
  const statements = Object.values(tried).reduce((sum, count) => sum + count, 0);
  const test = { name: 'the laws of combine', tried: [], differing: null, statements };
  if (verdict === 'none-found' && !combinesNothing(report))
    return { ...test, state: 'passed', fault: null };
  const more = 'see: anwansi program check FOLDER --input FILE';
  if (example === null)
    return {
      ...test,
      state: 'unrun',
      fault: `not tested: too few values could be combined; ${more}`,
    };
  const fault = `a law is broken (${example.law}); ${more}`;
  return { ...test, state: 'failed', fault, details: exampleLines(example) };
}
