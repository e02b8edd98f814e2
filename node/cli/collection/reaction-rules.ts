/** The command `rules check`. */

import { readFile } from 'node:fs/promises';
import { registerHooks } from 'node:module';
import { extname } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  exampleCountMax,
  type RuleCheck,
  type RulesReport,
  reportRules,
} from '../../../protocol/collections/confluence.ts';
import {
  contestText,
  isStatedFact,
  type NamedRule,
  type StatedFact,
} from '../../../protocol/collections/rules.ts';
import { systemReason } from '../../base/system-error.ts';
import { withoutControls } from '../../base/text.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { exitCodes } from '../frame/error.ts';
import { printLines } from './collection.ts';

export const rulesCheck = defineCommand({
  name: 'rules check',
  summary: 'Find out which rules are monotone or commutative, and which need cuts.',
  examples: [
    ['anwansi rules check shop.mjs', 'It exports sets of rules, and `examples` of facts.'],
  ],
  arguments: {
    file: { kind: 'path', describe: 'A module in JavaScript or TypeScript. It is executed.' },
  },
  run: async (context, { file }) => {
    const invalid = (error: unknown): never => {
      throw catalogued(
        'RULES_INVALID',
        `${file}: ${error instanceof Error ? error.message : error}`,
      );
    };
    // If the CLI is installed globally, the user's file cannot resolve this package on its own.
    const own = new URL(
      `../../extras/collections/react${extname(import.meta.url)}`,
      import.meta.url,
    ).href;
    const source = await readFile(file).catch((error: unknown) => invalid(systemReason(error)));
    if (source[0] === 0xff || source[0] === 0xfe) invalid('it is UTF-16, expected UTF-8');
    const hooks = registerHooks({
      resolve: (specifier, given, next) => {
        const found = next(specifier === 'anwansi/react' ? own : specifier, given);
        // Treat TypeScript as an ES module even in a "commonjs" project, which is what `npm init`
        // creates.
        return found.url.endsWith('.ts') ? { ...found, format: 'module-typescript' } : found;
      },
    });
    const exported = await new Promise<Record<string, unknown>>((resolve, reject) => {
      // If the event loop became empty, Node would exit as if the check had passed.
      const stuck = (): void => reject('it awaits something that never happens');
      process.once('beforeExit', stuck);
      context.onExit(() => void process.off('beforeExit', stuck));
      import(pathToFileURL(file).href).then(resolve, reject);
    })
      .catch(invalid)
      .finally(() => hooks.deregister());
    const all = [...new Set(Object.values(exported).flat())].filter(
      (one): one is NamedRule => typeof Object(one).gives === 'function',
    );
    const { examples } = exported;
    if (all.length === 0) invalid('it exports no result of rules()');
    if (!Array.isArray(examples) || !examples.every(isStatedFact))
      return invalid('expected an export "examples", a list of facts [kind, body]');
    if (examples.length > exampleCountMax)
      context.output.warn(`each check uses at most ${exampleCountMax} examples`);
    let report: RulesReport;
    try {
      report = reportRules(all, examples);
    } catch (error) {
      return invalid(error);
    }
    const { checks, contested, coordinationFree } = report;
    for (const one of contested) context.output.warn(withoutControls(contestText(one)));
    const waiting = checks.slice(0, all.length).filter(({ monotone }) => !monotone);
    printLines(context, report, [
      ...checks.flatMap(linesOf),
      coordinationFree
        ? 'free of coordination: no rule needs a cut'
        : `not free of coordination: cuts are needed by ${waiting.map(({ rule }) => rule).join(', ')}`,
    ]);
    const has = (...verdicts: string[]): boolean =>
      checks.some(({ verdict }) => verdicts.includes(verdict));
    if (has('endless')) return exitCodes.refuted;
    return has('undecided', 'never fired') ? exitCodes.inconclusive : exitCodes.done;
  },
});

function linesOf(check: RuleCheck): string[] {
  const head = `${check.rule}: ${check.verdict}`;
  const labels = (['monotone', 'commutative'] as const)
    .filter((label) => check[label] !== null)
    .map((label) => (check[label] ? label : `not ${label}`));
  const labelled = `  ${labels.join(', ')}`;
  if (!('example' in check)) return [`${head}, in ${check.firings} firings`, labelled];
  const text = (facts: readonly StatedFact[]): string =>
    facts.map(([kind, body]) => `${kind} ${JSON.stringify(body)}`).join(', ') || 'nothing';
  return [
    head,
    labelled,
    `  from    ${text(check.example)}`,
    ...check.outcomes.map((facts, at) => `  ${at === 0 ? 'either' : 'or    '}  ${text(facts)}`),
  ];
}
