/** Lays out the help: everyday commands and options first, and everything with `--help-all`. */
import { type Command as CommanderCommand, Help, Option } from 'commander';
import { exitCodeMeanings } from '../../base/exit-codes.ts';

export const helpAllFlag = '--help-all';

/** The four uses that the README begins with, each with a command line. */
const mainUses = [
  ['Run a validator', 'anwansi node start --validator'],
  [
    'Submit a transition',
    `anwansi table call shop addInterest '{"year":2027}' --receipt a.receipt`,
  ],
  ['Audit a Merkle proof', 'anwansi verify a.receipt --trust trust.json'],
  ['Read the specification', 'anwansi spec'],
] as const;

const everydayCommands: Readonly<Record<string, readonly string[]>> = {
  'Try it on this computer': ['demo', 'dev'],
  'Run a network': ['node', 'genesis', 'account'],
  'Change state with transactions': ['table', 'program'],
  'Check results and guarantees': ['verify', 'spec'],
  'Run a job': ['sql', 'python', 'exec', 'run', 'job'],
};

/** With the five options that all commands share, the short help has at most 20. */
const ownOptionCountMax = 15;
const sharedOptions = ['json', 'quiet', 'verbose'];
/** Left out of the short help of a command that has too many options. A prefix names one command. */
const advancedOptions = new Set(
  `abi accept adversary bom budget bulk comment confirm data-dir date-format decimal decompress delimiter detach env escape expect-workers
  fault faulty fee-max first-sent fuel fuel-combine fuel-fold fuel-render head header-line key-file memory name nodes null ok-status quote
  next price-limit raw-strings renew replace rounds rows rules seal seed since source spare sql-version subtasks time timeout token-file unchecked upload
  apply:entry apply:group-key apply:in-pieces apply:opening apply:private apply:try-program apply:variant
  get:allow-other-rows get:max-age log:max-age verify:data verify:dialect verify:key verify:opening verify:param`.split(
    /\s+/,
  ),
);

/** Call before commands are added, because they copy the configuration. */
export function configureHelp(program: CommanderCommand, showsAll: boolean): void {
  if (showsAll) {
    const meanings = exitCodeMeanings.map(
      ([code, meaning]) => `  ${String(code).padEnd(4)}${meaning}`,
    );
    program
      .configureHelp({ showGlobalOptions: true })
      .addHelpText('after', `\nExit codes:\n${meanings.join('\n')}`);
    return;
  }
  const full = new Help();
  program.configureHelp({
    showGlobalOptions: true,
    visibleOptions: (command) => {
      const own = command.options.filter(({ hidden }) => !hidden);
      return own.length <= ownOptionCountMax
        ? own
        : own.filter(
            (option) =>
              !advancedOptions.has(option.name()) &&
              !advancedOptions.has(`${command.name()}:${option.name()}`),
          );
    },
    visibleGlobalOptions: () => [
      ...program.options.filter((option) => sharedOptions.includes(option.name())),
      new Option('-h, --help', 'Show this help.'),
      new Option(helpAllFlag, 'Show all options.'),
    ],
    formatHelp: (command, helper) =>
      command === program ? firstPage(program, helper) : full.formatHelp(command, helper),
  });
}

function firstPage(program: CommanderCommand, helper: Help): string {
  const summaries = new Map(program.commands.map((command) => [command.name(), command.summary()]));
  const everyday = Object.values(everydayCommands).flat();
  const width = Math.max(...everyday.map(({ length }) => length));
  const groups = Object.entries(everydayCommands).flatMap(([title, names]) => {
    const lines = names
      .filter((name) => summaries.has(name))
      .map((name) => helper.formatItem(name, width, summaries.get(name)!, helper));
    return lines.length === 0 ? [] : [`${title}:\n${lines.join('\n')}`];
  });
  const useWidth = Math.max(...mainUses.map(([use]) => `${use}: `.length));
  const others = [...summaries.keys()].filter((name) => !everyday.includes(name));
  return [
    `Usage: anwansi [options] [command]\n\n${program.description()}`,
    mainUses.map(([use, line]) => `${use}:`.padEnd(useWidth) + line).join('\n'),
    ...groups,
    `Other commands:\n${helper.boxWrap(others.join(', '), (helper.helpWidth ?? 80) - 2).replace(/^/gm, '  ')}`,
    `For a command's options: anwansi help COMMAND\nFor all commands, global options and exit codes: anwansi ${helpAllFlag}\n`,
  ].join('\n\n');
}
