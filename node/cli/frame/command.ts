/** Defines a command as an object; its help, parsing and errors are derived from it. */

import {
  Argument,
  type Command as CommanderCommand,
  Option as CommanderOption,
  InvalidArgumentError,
} from 'commander';
import { wholeNumber } from '../../base/printed-values.ts';
import type { Context } from './context.ts';
import { usageError } from './error.ts';
import type { NamedFile } from './files.ts';
import { namesAgentKey, type SavedName, type SavedOption, savedOptions } from './saved-options.ts';

export type { Context };

/** One option: `--name`, or `--name VALUE`. Without a default its value may be undefined. */
export type OptionSpec =
  | {
      readonly kind: 'flag';
      readonly describe: string;
      /** `--flag=WORD` means the same as `--flag WORD`. */
      readonly precedesArgument?: true;
    }
  | {
      readonly kind: 'text';
      readonly placeholder: string;
      readonly describe: string;
      readonly default?: string;
      readonly choices?: readonly string[];
      /** The value can also be a file path, or `-` for standard input. */
      readonly orSource?: true;
    }
  /** Can be repeated, with several values each time. Defaults to an empty list. */
  | { readonly kind: 'texts' | 'sources'; readonly placeholder: string; readonly describe: string }
  /** May be given several times, each time with one value. */
  | { readonly kind: 'repeated'; readonly placeholder: string; readonly describe: string }
  /** Like `sources`, but a positional argument may follow the values. */
  | {
      readonly kind: 'inputs';
      readonly placeholder: string;
      readonly describe: string;
      readonly orStore?: true;
    }
  | {
      readonly kind: 'integer';
      readonly placeholder: string;
      readonly describe: string;
      readonly min: number;
      readonly max: number;
      readonly default?: number;
      /** Reads a value that can have a unit. Default: a whole number. */
      readonly parse?: (text: string) => bigint | null;
    }
  /** A path, resolved against the caller's directory. */
  | { readonly kind: 'path'; readonly placeholder: string; readonly describe: string }
  /** The path of a file that is read; `-` is standard input. */
  | { readonly kind: 'source'; readonly placeholder: string; readonly describe: string }
  /** The path of an output file, which must differ from every other file on the command line. */
  | {
      readonly kind: 'target';
      readonly placeholder: string;
      readonly describe: string;
      /** If the option is omitted or is `-`, the content goes to standard output. */
      readonly orOutput?: true;
      /** The value can also be an object store prefix, `s3://…`. */
      readonly orStore?: true;
      /** A trailing slash is kept, so that the command can tell that a folder was meant. */
      readonly keepsSlash?: true;
    };

/** A positional argument. The last one may be variadic. Paths are resolved as they are for options. */
export type ArgumentSpec = {
  readonly kind: 'text' | 'path' | 'source';
  readonly describe: string;
  readonly optional?: true;
  readonly many?: true;
};

type Options = Readonly<Record<string, OptionSpec>>;
type Arguments = Readonly<Record<string, ArgumentSpec>>;

type OptionValue<O> = O extends { kind: 'flag' }
  ? boolean
  : O extends { kind: 'texts' | 'sources' | 'inputs' | 'repeated' }
    ? readonly string[]
    : OneValue<O>;

type OneValue<O> = O extends { kind: 'integer'; default: number }
  ? number
  : O extends { kind: 'integer' }
    ? number | undefined
    : O extends { default: string }
      ? Choice<O>
      : Choice<O> | undefined;

type Choice<O> = O extends { choices: readonly (infer C)[] } ? C : string;

type ArgumentValue<A> = A extends { many: true }
  ? readonly string[]
  : A extends { optional: true }
    ? string | undefined
    : string;

/** The parsed values of a set of options, by name: `OptionValues<typeof nodeOptions>`. */
export type OptionValues<O> = { readonly [K in keyof O]: OptionValue<O[K]> };

/** The parsed values of a command's arguments and options, by name. */
export type Values<A, O> = { readonly [K in keyof A]: ArgumentValue<A[K]> } & OptionValues<O>;

export type CommandSpec<A extends Arguments, O extends Options> = {
  /** One word, or a noun and a verb: `job list`. */
  readonly name: string;
  /** One sentence. */
  readonly summary: string;
  /** Complete command lines, each with a description. */
  readonly examples: readonly (readonly [line: string, describe: string])[];
  readonly arguments?: A;
  readonly options?: O;
  /** Flags of other commands that users may try here by mistake, each mapped to a hint. */
  readonly misnamed?: Readonly<Record<string, string>>;
  /** The options that must not be filled in from the user's saved settings. */
  readonly ignoresSaved?: (values: Values<A, O>) => readonly SavedName[];
  /**
   * For a command that runs until it is stopped: how many milliseconds `run` has to shut down after
   * its signal fires. If it returns in time, its result is used as if it had not been interrupted.
   */
  readonly stopMsMax?: number;
  /** It only prints that it is ready, and keeps running if its output is closed or full. */
  readonly isServer?: true;
  /**
   * Set if the command sends transactions, so that each of its errors says whether they may have been
   * applied. A function finds out whether an earlier run may have applied the same write.
   */
  readonly writes?: true | ((context: Context, values: Values<A, O>) => Promise<boolean>);
  /** Returns the exit code, 0 by default; throws a CliError or ProtocolError when it fails. */
  readonly run: (context: Context, values: Values<A, O>) => CommandEnd;
};

/** A command's exit code, or nothing if it succeeded. */
// biome-ignore lint/suspicious/noConfusingVoidType: most commands end without a return statement.
export type CommandEnd = Promise<number | void>;

/** A command with its type parameters erased. */
export type Command = {
  readonly name: string;
  readonly summary: string;
  readonly writes?: boolean;
  /** Adds the command to a program. `invoke` is called if the command is selected. */
  readonly register: (
    program: CommanderCommand,
    resolvePath: (path: string) => string,
    invoke: (found: FoundCommand) => void,
  ) => void;
};

/** The selected command, with its values. */
export type FoundCommand = {
  readonly run: (context: Context) => CommandEnd;
  /** See {@link CommandSpec}; null for a command that is aborted immediately when interrupted. */
  readonly stopMsMax: number | null;
  readonly isServer: boolean;
};

/** Creates a command from its specification. */
export function defineCommand<const A extends Arguments, const O extends Options>(
  spec: CommandSpec<A, O>,
): Command {
  const register: Command['register'] = (program, resolvePath, invoke) => {
    const words = spec.name.split(' ');
    const command = nounOf(program, words.slice(0, -1))
      .command(words.at(-1)!)
      .summary(spec.summary)
      .description(spec.summary);
    const argumentSpecs = Object.entries(spec.arguments ?? {});
    const optionSpecs = Object.entries(spec.options ?? {});
    for (const [name, argument] of argumentSpecs) command.addArgument(argumentOf(name, argument));
    for (const [name, option] of optionSpecs) {
      command.addOption(optionOf(name, option));
      if (option.kind === 'inputs') giveBackArgument(command, name);
      if ('precedesArgument' in option) splitAtEquals(command, flagOf(name));
      if (option.kind !== 'flag' && !isList(option.kind))
        refuseSecondValue(command, flagOf(name), spec.name);
    }
    for (const [flag, hint] of Object.entries(spec.misnamed ?? {})) {
      command.addOption(new CommanderOption(`${flag} [VALUE]`).hideHelp());
      command.on(`option:${flag.slice(2)}`, () => {
        throw usageError(
          `${spec.name} has no option ${flag}`,
          `${hint}\nSee: anwansi ${spec.name} --help`,
        );
      });
    }
    command.addHelpText('after', examplesText(spec.examples));
    command.action((...given: unknown[]) => {
      const values: Record<string, unknown> = {};
      const resolved = (spec: { readonly kind: string }, value: unknown): unknown => {
        if (Array.isArray(value)) return value.map((one) => resolved(spec, one));
        if ('orStore' in spec && typeof value === 'string' && value.startsWith('s3://'))
          return value;
        const isPath = ['path', 'source', 'sources', 'inputs', 'target'].includes(spec.kind);
        if (!isPath || typeof value !== 'string' || value === '-') return value;
        return resolvePath(value) + ('keepsSlash' in spec && value.endsWith('/') ? '/' : '');
      };
      argumentSpecs.forEach(([name, argument], index) => {
        values[name] = resolved(argument, given[index]);
      });
      const options = command.opts();
      for (const [name, option] of optionSpecs) {
        const { kind } = option;
        const none = isList(kind) ? [] : undefined;
        const value: unknown = options[name] ?? none;
        if (kind === 'flag') values[name] = value === true;
        else values[name] = namesAgentKey(name, value) ? value : resolved(option, value);
      }
      const specs = [
        ...argumentSpecs.map(([name, argument]) => ({ name, what: name, ...argument })),
        ...optionSpecs.map(([name, option]) => ({ name, what: flagOf(name), ...option })),
      ];
      invoke({
        run: async (context) => {
          if (spec.writes !== undefined) context.output.writing(false);
          const ignored = spec.ignoresSaved?.(values as Values<A, O>) ?? [];
          const saved = await savedOptions(spec.options ?? {}, values, ignored, context);
          for (const { name, value } of saved) values[name] = value;
          if (typeof spec.writes === 'function')
            context.output.writing(
              (await spec.writes(context, values as Values<A, O>)) && 'earlier',
            );
          return explainingSaved(saved, context, async () =>
            spec.run(context, (await settleFiles(specs, values, context)) as Values<A, O>),
          );
        },
        stopMsMax: spec.stopMsMax ?? null,
        isServer: spec.isServer ?? false,
      });
    });
  };
  return { name: spec.name, summary: spec.summary, writes: spec.writes !== undefined, register };
}

/** Shows the saved options with -v, and before an error, which may be about a flag that nobody typed. */
async function explainingSaved<T>(
  saved: readonly SavedOption[],
  { output }: Context,
  run: () => Promise<T>,
): Promise<T> {
  if (saved.length === 0) return run();
  const text = saved
    .map(({ name, value, origin }) => `${flagOf(name)} ${value} (from ${origin})`)
    .join(', ');
  output.detail(`using ${text}`);
  return run().catch((error: unknown) => {
    output.note(`default options in effect: ${text}`);
    throw error;
  });
}

/** Declares a group of commands, such as `job`. Register it before its subcommands. */
export function defineGroup(name: string, summary: string): Command {
  return { name, summary, register: (program) => void nounOf(program, [name]).summary(summary) };
}

/** Makes the command read `--flag=WORD` as two words, except after `--`. */
function splitAtEquals(command: CommanderCommand, flag: string): void {
  const parse = command.parseOptions.bind(command);
  command.parseOptions = (words) => {
    const end = words.includes('--') ? words.indexOf('--') : words.length;
    return parse(
      words.flatMap((word, at) =>
        at < end && word.startsWith(`${flag}=`) ? [flag, word.slice(flag.length + 1)] : word,
      ),
    );
  };
}

/** Returns the parent of a subcommand, creating it on first use. */
function nounOf(program: CommanderCommand, nouns: readonly string[]): CommanderCommand {
  let at = program;
  for (const noun of nouns)
    at = at.commands.find((command) => command.name() === noun) ?? at.command(noun);
  return at;
}

function argumentOf(name: string, { describe, optional, many }: ArgumentSpec): Argument {
  const shown = `${name}${many ? '...' : ''}`;
  return new Argument(optional ? `[${shown}]` : `<${shown}>`, describe);
}

/** Spells the name of an option as a flag: `okStatus` as `--ok-status`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

type NamedSpec = (ArgumentSpec | OptionSpec) & { readonly name: string; readonly what: string };

/** Returns the values with each source replaced by a file that can be reread. @throws CliError */
async function settleFiles(
  specs: readonly NamedSpec[],
  values: Readonly<Record<string, unknown>>,
  context: Context,
): Promise<Readonly<Record<string, unknown>>> {
  const settled = { ...values };
  const sources: (NamedFile & { readonly name: string })[] = [];
  const targets: NamedFile[] = [];
  for (const spec of specs) {
    const { name, what, kind } = spec;
    const value = values[name];
    if (namesAgentKey(name, value)) continue;
    if (kind === 'target' && value === '-') {
      if (spec.orOutput !== true)
        throw usageError(
          `${what} - cannot be used, because standard output is needed for the result`,
          `Name a file: ${what} FILE.`,
        );
      settled[name] = undefined;
    } else if (kind === 'target' && typeof value === 'string') targets.push({ what, path: value });
    const isSource = kind === 'source' || (kind === 'text' && 'orSource' in spec && value === '-');
    if (isSource && typeof value === 'string') sources.push({ name, what, path: value });
    if (kind === 'sources' || kind === 'inputs')
      for (const path of value as readonly string[]) sources.push({ name, what, path });
  }
  if (sources.length + targets.length === 0) return settled;
  // Loaded on demand, so that help is fast.
  const { checkApart, readableFiles } = await import('./files.ts');
  await checkApart(targets, sources);
  const files = await readableFiles(sources, context);
  for (const [name, own] of Map.groupBy(files, (_, at) => sources[at]!.name))
    settled[name] = Array.isArray(values[name]) ? own : own[0];
  return settled;
}

const isList = (kind: OptionSpec['kind']): boolean =>
  ['texts', 'sources', 'inputs', 'repeated'].includes(kind);

/** Fixes `run --input a.txt wordcount`, where Commander would parse the program as a second input. */
function giveBackArgument(command: CommanderCommand, option: string): void {
  const parse = command.parseOptions.bind(command);
  command.parseOptions = (words) => {
    const parsed = parse(words);
    const values: string[] = command.opts()[option] ?? [];
    // The parent has already consumed the command name and the arguments before the first option.
    const before = command.parent!.args.length - 1 - words.length;
    if (before + parsed.operands.length === 0 && values.length > 1)
      parsed.operands.push(values.pop()!);
    return parsed;
  };
}

/** Rejects a repeated option with a different value. Commander would silently keep only the last. */
function refuseSecondValue(command: CommanderCommand, flag: string, name: string): void {
  let first: string | undefined;
  command.on(`option:${flag.slice(2)}`, (value: string) => {
    first ??= value;
    if (value !== first)
      throw usageError(
        `${flag} is given twice, and takes one value`,
        `Give it once.\nSee: anwansi ${name} --help`,
      );
  });
}

function optionOf(name: string, spec: OptionSpec): CommanderOption {
  const flag = flagOf(name);
  if (spec.kind === 'flag') return new CommanderOption(flag, spec.describe);
  const shown = `<${spec.placeholder}${isList(spec.kind) && spec.kind !== 'repeated' ? '...' : ''}>`;
  const option = new CommanderOption(`${flag} ${shown}`, spec.describe);
  if (spec.kind === 'repeated')
    option.argParser((text, before: readonly string[] = []) => [...before, text]);
  if (spec.kind === 'integer')
    option.argParser((text) => integer(text, spec)).default(spec.default);
  if (spec.kind === 'text') {
    if (spec.choices !== undefined) option.choices(spec.choices);
    option.default(spec.default);
  }
  return option;
}

function integer(text: string, spec: Extract<OptionSpec, { kind: 'integer' }>): number {
  const { min, max, parse = wholeNumber } = spec;
  const value = Number(parse(text) ?? Number.NaN);
  if (!Number.isSafeInteger(value) || value < min || value > max)
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
  return value;
}

function examplesText(examples: CommandSpec<Arguments, Options>['examples']): string {
  const lines = examples.map(([line, describe]) => `  ${line}\n      ${describe}`);
  return `\nExamples:\n${lines.join('\n')}`;
}
