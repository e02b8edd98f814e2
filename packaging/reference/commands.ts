/** Generates the reference of all commands from their definitions. */
import type { Command, Option } from 'commander';
import { allCommands } from '../../node/cli/commands.ts';
import { runCommandLine } from '../../node/cli/frame/frame.ts';
import { codeBlock, headingLink, inlineCode, page, prose, table } from './markdown.ts';

/** An option is described only once if at least this many commands define it identically. */
const sharedUsesMin = 4;

/** The command tree as the command line builds it, with its global options. */
export async function commandTree(): Promise<Command> {
  let tree: Command | undefined;
  const register = (program: Command): void => {
    tree = program;
  };
  const commands = [...(await allCommands()), { name: '', summary: '', register }];
  const discard = { write: () => true };
  await runCommandLine(
    ['--version'],
    { version: '', summary: '', commands },
    {
      stdout: discard,
      stderr: discard,
      environment: {},
      directory: null,
      onInterruption: () => () => {},
    },
  );
  return tree!;
}

export function commandsPage(tree: Command): string {
  const shared = sharedOptions(tree.commands.flatMap((first) => [first, ...first.commands]));
  const link = (command: Command): string =>
    headingLink(fullName(command), inlineCode(command.name()));
  return page('Commands', 'node/cli/', [
    'This page lists every command with its arguments, options and examples. `<name>` is a required argument, `[name]` is optional, and `...` accepts several values.',
    'See also the [global options](#global-options), the [shared options](#shared-options) and the [exit codes](codes.md#exit-codes).',
    table(
      ['Command', 'Purpose', 'Subcommands'],
      tree.commands.map((first) => [
        link(first),
        prose(first.summary()),
        first.commands.map(link).join(', '),
      ]),
    ),
    '## Global options',
    'Every command accepts these options.',
    optionTable(tree.createHelp().visibleOptions(tree)),
    '## Shared options',
    'These options have the same meaning in several commands. Each command lists the ones that it accepts.',
    optionTable(shared),
    ...tree.commands.flatMap((first) => section(first, '##', new Set(shared.map(identity)))),
  ]);
}

function section(command: Command, level: string, shared: ReadonlySet<string>): string[] {
  const start = [`${level} ${fullName(command)}`, prose(command.summary())];
  if (command.commands.length > 0)
    return [...start, ...command.commands.flatMap((child) => section(child, `${level}#`, shared))];
  const { own = [], common = [] } = Object.groupBy(optionsOf(command), (option) =>
    shared.has(identity(option)) ? 'common' : 'own',
  );
  const flags = common.map(({ long }) => inlineCode(long!)).join(', ');
  return [
    ...start,
    `Usage: ${inlineCode(`${fullName(command)} ${command.usage()}`)}`,
    codeBlock('sh', examplesOf(command)),
    table(
      ['Argument', 'Description'],
      command.registeredArguments.map((argument) => [
        inlineCode(argument.name()),
        prose(argument.description),
      ]),
    ),
    optionTable(own),
    flags && `[Shared options](#shared-options): ${flags}.`,
  ];
}

function fullName(command: Command): string {
  return command.parent ? `${fullName(command.parent)} ${command.name()}` : command.name();
}

/** Options without a description exist only to print a hint about a mistaken flag. */
function optionsOf(command: Command): Option[] {
  return command.options.filter(({ description }) => description !== '');
}

/** For each flag, its most common definition, if enough commands use it. Sorted by flag. */
function sharedOptions(commands: readonly Command[]): Option[] {
  const byFlag = Map.groupBy(commands.flatMap(optionsOf), ({ long }) => long!);
  return [...byFlag.keys()].sort().flatMap((flag) => {
    const variants = [...Map.groupBy(byFlag.get(flag)!, identity).values()];
    const uses = variants.sort((a, b) => b.length - a.length)[0]!;
    return uses.length >= sharedUsesMin ? [uses[0]!] : [];
  });
}

const identity = (option: Option): string => optionRow(option).join(' ');

const optionTable = (options: readonly Option[]): string =>
  table(['Option', 'Description'], options.map(optionRow));

function optionRow({ flags, description, argChoices, defaultValue, required }: Option): string[] {
  const sentences = [prose(description)];
  if (argChoices) sentences.push(`Values: ${argChoices.map(inlineCode).join(', ')}.`);
  if (required && defaultValue !== undefined)
    sentences.push(`Default: ${inlineCode(String(defaultValue) || "''")}.`);
  return [inlineCode(flags), sentences.join(' ')];
}

/** Commander keeps the examples only as help text, so they are read from there. */
function examplesOf(command: Command): string {
  let help = '';
  command.configureOutput({
    writeOut: (text) => {
      help += text;
    },
  });
  command.outputHelp();
  const block = /^Examples?:\n((?: {2}.*\n|\n)+)/m.exec(help)?.[1];
  if (block === undefined) throw new Error(`The help of ${fullName(command)} has no examples.`);
  return block.replace(/^ {2}(?:\$ )?(\S.*)\n {4,}(.*)\n/gm, '# $2\n$1\n\n').trim();
}
