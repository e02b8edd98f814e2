// Goal: no choice of a submitter changes a result without the report saying so, for any engine.
// Method: each engine lists its choices in test/support/choices/. Verify a receipt with each choice and
// one without it, and compare the lists with the flags of the engines' commands.
import { basename, dirname } from 'node:path';
import { Command } from 'commander';
import { describe, expect, test } from 'vitest';
import { allCommands } from '../../../node/cli/commands.ts';
import type { CommonReport } from '../../../node/verifier/report.ts';
import { type Choice, commonChoices } from '../../support/choices/choice.ts';
import { projectFiles } from '../../support/project-files.ts';

const engines = [
  ...new Set(projectFiles('node/client/engines/*/*.ts').map((path) => basename(dirname(path)))),
];
const listFiles = projectFiles('test/support/choices/*.ts');
const lists = new Map<string, readonly Choice[]>();
for (const engine of engines)
  if (listFiles.includes(`test/support/choices/${engine}.ts`))
    lists.set(engine, (await import(`../../support/choices/${engine}.ts`)).choices);
const commands = await allCommands();

const texts = {
  refused: ({ reason }: CommonReport) => reason ?? '',
  caution: ({ warnings }: CommonReport) => warnings.join('\n'),
  shown: ({ facts }: CommonReport) =>
    facts.flatMap(({ text, details = [], lines = [] }) => [text, ...details, ...lines]).join('\n'),
};

test('every engine has a list of choices', () => {
  expect([...lists.keys()]).toEqual(engines);
});

describe.each([...lists])('%s', (engine, choices) => {
  test('lists exactly the flags of its command', () => {
    const command = commands.find(({ name }) => name === (engine === 'program' ? 'run' : engine))!;
    const program = new Command();
    command.register(program, String, () => {});
    const flags = program.commands[0]!.options.filter(({ hidden }) => !hidden);
    const listed = new Set([...commonChoices, ...choices].flatMap(({ fields }) => fields));
    expect([...listed].sort()).toEqual(flags.map(({ long }) => long).sort());
  });

  for (const choice of choices)
    if ('expect' in choice)
      test(`${choice.name}: ${choice.expect}`, async () => {
        const { honest, chosen } = await choice.reports();
        expect(honest).toMatchObject({ verdict: 'verified', reason: null });
        // This host has no Python engine, and says so. The first engine has no other clock.
        const isExpected = (text: string) =>
          'python' in honest && /cannot run the program|clock started at 1970/.test(text);
        expect(honest.warnings.filter((text) => !isExpected(text))).toEqual([]);
        expect(texts[choice.expect](honest)).not.toMatch(choice.says);
        expect(chosen.verdict === 'verified', `${chosen.reason}`).toBe(choice.expect !== 'refused');
        expect(texts[choice.expect](chosen)).toMatch(choice.says);
      });
});
