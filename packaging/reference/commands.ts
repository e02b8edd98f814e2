/** Generates the reference of all commands from their definitions. */
import type { Argument, Command, Option } from 'commander';
import { allCommands } from '../../node/cli/commands.ts';
import { runCommandLine } from '../../node/cli/frame/frame.ts';
import { codeBlock, headingLink, inlineCode, page, prose, table } from './markdown.ts';

/** An option or argument is described only once if at least this many commands define it identically. */
const sharedUsesMin = 3;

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
    'This page lists every command with its arguments and options. A group, such as `table`, first describes those that several of its commands have. The `--help` of a command has more examples. `<name>` is a required argument, `[name]` is optional, and `...` accepts several values.',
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
    ...tree.commands.flatMap((first) => section(first, new Set(shared.map(identity)))),
  ]);
}

/** A command, or a group with its commands. `shared` has the identities of the shared options. */
function section(command: Command, shared: ReadonlySet<string>): string[] {
  const heading = `## ${fullName(command)}`;
  const { commands } = command;
  if (commands.length === 0) return [heading, ...commandBlocks(command, shared, new Set())];
  const argumentRows = mostCommon(
    commands.flatMap((child) => child.registeredArguments.map(argumentRow)),
    (row) => row,
  );
  const options = sharedOptions(commands, shared);
  const rows = [...argumentRows, ...options.map(optionRow)];
  const ofGroup = new Set(rows.map((row) => row.join(' ')));
  return [
    heading,
    prose(command.summary()),
    table(['In several commands', 'Description'], rows),
    ...commands.flatMap((child) => [
      `### ${fullName(child)}`,
      ...commandBlocks(child, shared, ofGroup),
    ]),
  ];
}

/** `ofGroup` has the identities of the arguments and options that the command's group describes. */
function commandBlocks(
  command: Command,
  shared: ReadonlySet<string>,
  ofGroup: ReadonlySet<string>,
): string[] {
  const options = optionsOf(command);
  const flagLine = (label: string, identities: ReadonlySet<string>): string => {
    const flags = options.filter((option) => identities.has(identity(option)));
    return flags.length > 0
      ? `${label}: ${flags.map(({ long }) => inlineCode(long!)).join(', ')}.`
      : '';
  };
  const usage = `${fullName(command)} ${command.usage()}`;
  const example = firstExample(command);
  // An example without an option or a quoted value only repeats the usage.
  const isInstructive = /^[^#].*( --|['"])/m.test(example);
  return [
    prose(command.summary()),
    command.registeredArguments.length > 0 ? `Usage: ${inlineCode(usage)}` : '',
    isInstructive ? codeBlock('sh', example) : '',
    table(
      ['Argument', 'Description'],
      command.registeredArguments.map(argumentRow).filter((row) => !ofGroup.has(row.join(' '))),
    ),
    optionTable(options.filter((one) => !shared.has(identity(one)) && !ofGroup.has(identity(one)))),
    flagLine(headingLink(fullName(command.parent!), 'Group options'), ofGroup),
    flagLine('[Shared options](#shared-options)', shared),
  ];
}

const argumentRow = (argument: Argument): string[] => [
  inlineCode(argument.name()),
  prose(argument.description),
];

function fullName(command: Command): string {
  return command.parent ? `${fullName(command.parent)} ${command.name()}` : command.name();
}

/** Options without a description exist only to print a hint about a mistaken flag. */
function optionsOf(command: Command): Option[] {
  return command.options.filter(({ description }) => description !== '');
}

/** The options that several of the commands define identically, except for those in `described`. */
function sharedOptions(
  commands: readonly Command[],
  described: ReadonlySet<string> = new Set(),
): Option[] {
  const options = commands.flatMap(optionsOf).filter((one) => !described.has(identity(one)));
  return mostCommon(options, (option) => [option.long!, identity(option)]);
}

/** For each name, which begins a row, the most common row if it occurs often enough. Sorted by name. */
function mostCommon<T>(items: readonly T[], rowOf: (item: T) => readonly string[]): T[] {
  const byName = Map.groupBy(items, (item) => rowOf(item)[0]!);
  return [...byName.keys()].sort().flatMap((name) => {
    const variants = Map.groupBy(byName.get(name)!, (item) => rowOf(item).join(' '));
    const uses = [...variants.values()].sort((a, b) => b.length - a.length)[0]!;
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
function firstExample(command: Command): string {
  let help = '';
  command.configureOutput({
    writeOut: (text) => {
      help += text;
    },
  });
  command.outputHelp();
  const block = /^Examples?:\n((?: {2}.*\n|\n)+)/m.exec(help)?.[1];
  if (block === undefined) throw new Error(`The help of ${fullName(command)} has no examples.`);
  return block
    .replace(/^ {2}(?:\$ )?(\S.*)\n {4,}(.*)\n/gm, '# $2\n$1\n\n')
    .trim()
    .split('\n\n')[0]!;
}
