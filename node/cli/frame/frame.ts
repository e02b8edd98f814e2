/**
 * The command line: runs one command, from its arguments to the exit code.
 *
 * A *command* (`command.ts`) is an object with its name, summary, examples, arguments and options.
 * Parsing, help and usage errors are derived from it. `../commands.ts` lists the commands.
 *
 * 1. `runProcess` describes the process to `runCommandLine`, which needs no real one, so that tests
 *    can run commands in their own process.
 * 2. `commander` parses the arguments and selects the command. Files that it names are opened or
 *    copied by `files.ts`. `saved-options.ts` fills in what the user has set once.
 * 3. The command runs with its *context* (`context.ts`): output, abort signal, environment, paths.
 * 4. It writes its result to standard output, and notes, progress and errors to standard error
 *    (`output.ts`). With `--json` the result is one JSON document.
 * 5. It returns an exit code or throws an error with a stable code. `error.ts` lists the exit codes,
 *    `node/base/code-table.ts` what each error means and what to do.
 *
 * Interrupting a command (Ctrl+C, a signal, a closed pipe) aborts its signal, runs its cleanups and
 * sets its exit code. Commands that run until they are stopped, such as `node start`, get time to
 * end by themselves. A command that streams is also interrupted by the first event that it cannot
 * write (`standard-output.ts`), unless it is a server.
 */

import { realpathSync } from 'node:fs';
import { isAbsolute, relative, resolve } from 'node:path';
import { Command as CommanderCommand, CommanderError } from 'commander';
import { ProtocolError } from '../../../protocol/errors.ts';
import { poll, withTimeout } from '../../base/async.ts';
import { codeEntry } from '../../base/codes.ts';
import { systemReason } from '../../base/system-error.ts';
import { finishRemovals, removeTemporaryFolders } from '../../base/temporary.ts';
import { nearestWord } from '../../base/text.ts';
import { MachineError } from '../../program/machine-error.ts';
import type { Command, Context, FoundCommand } from './command.ts';
import { asCalled, commandName } from './command-name.ts';
import { CliError, type ExitCode, exitCodes, usageError } from './error.ts';
import { exitCodeOf, hintOf, ofSystem, stackOf } from './error-to-exit-code.ts';
import { configureHelp, helpAllFlag } from './help.ts';
import { type OutputFrame, openOutput, type TextStream } from './output.ts';
import {
  isUnread,
  type OutputFailure,
  type StandardOutput,
  standardOutput,
} from './standard-output.ts';
import { type WriteNotes, withWriteReport } from './write-report.ts';

/** Signals that end a command, and EPIPE for closed output. */
export type Stop = 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'EPIPE';

/** A signal, closed output, or an error: an uncaught one, or that of an event that was not written. */
export type Interruption = Stop | Error;

const stops: Readonly<Record<Stop, { readonly exitCode: ExitCode; readonly message: string }>> = {
  SIGINT: { exitCode: exitCodes.interrupted, message: 'stopped by Ctrl+C' },
  SIGTERM: { exitCode: exitCodes.terminated, message: 'stopped by SIGTERM' },
  SIGHUP: { exitCode: exitCodes.hungUp, message: 'stopped because the terminal was closed' },
  EPIPE: { exitCode: exitCodes.unread, message: 'stopped because its output was closed' },
};

/** The process as the command line sees it. Tests provide their own. */
export type ProcessInterface = {
  readonly stdout: StandardOutput;
  readonly stderr: TextStream;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The directory for relative paths; null if it was deleted. */
  readonly directory: string | null;
  /** Standard input; empty by default. */
  readonly stdin?: () => AsyncIterable<Uint8Array>;
  /** How users call `anwansi`, such as `npm run -s anwansi --`. */
  readonly calledAs?: string;
  /** Calls `callback` on each interruption. Returns a function that unsubscribes. */
  readonly onInterruption: (callback: (what: Interruption) => void) => () => void;
};

export type CommandLine = {
  readonly version: string;
  readonly summary: string;
  readonly commands: readonly Command[];
};

/** Timeout for all cleanups together, in milliseconds. */
const cleanUpMsMax = 5_000;
/** Additional milliseconds for the cleanups that had not started when that timeout expired. */
const lateCleanUpMsMax = 1_000;

/** Runs a command line (without `node` and the script) and returns the exit code. Never throws. */
export async function runCommandLine(
  words: readonly string[],
  program: CommandLine,
  surroundings: ProcessInterface,
): Promise<number> {
  const { environment } = surroundings;
  let found: FoundCommand | null = null;
  // What follows `--` belongs to the user's command.
  const helpAllAt = words
    .slice(0, words.includes('--') ? words.indexOf('--') : undefined)
    .indexOf(helpAllFlag);
  const commander = build({ ...program, showsAllHelp: helpAllAt >= 0 }, surroundings, (one) => {
    found = one;
  });
  try {
    commander.parse(
      withHelpOption(helpAllAt < 0 ? words : words.with(helpAllAt, '--help'), commander),
      { from: 'user' },
    );
  } catch (error) {
    return afterParsing(error, words, program, commander, surroundings);
  }
  const options = commander.opts();
  const output = withWriteReport(openOutput({ ...surroundings, ...globals(options) }));
  if (found === null) return report(output, usageError('no command', 'See: anwansi --help'), false);
  const verbose = options.verbose > 0 || (environment.ANWANSI_DEBUG ?? '') !== '';
  return perform(found, output, surroundings, verbose);
}

/**
 * The directory for relative paths. `npm run` changes to the root of the package, and passes the
 * caller's directory in INIT_CWD.
 */
export function callerDirectory(
  environment: ProcessInterface['environment'],
  directory: string,
  packageRoot: string,
): string {
  const moved = relative(directory, packageRoot) === '';
  return moved && environment.INIT_CWD ? environment.INIT_CWD : directory;
}

/** @throws CliError DIRECTORY_GONE for a relative path if the current directory was deleted */
function resolvePath({ directory }: ProcessInterface, path: string): string {
  if (directory !== null) return resolve(directory, path);
  if (isAbsolute(path)) return resolve('/', path);
  throw new CliError({
    code: 'DIRECTORY_GONE',
    message: `${path} is a relative path, and the current directory does not exist any more`,
    hint: 'It was deleted or replaced. Change to an existing directory and run the command again.',
    exitCode: exitCodes.notFound,
  });
}

async function perform(
  { run, stopMsMax, isServer }: FoundCommand,
  output: OutputFrame & WriteNotes,
  surroundings: ProcessInterface,
  verbose: boolean,
): Promise<number> {
  const { environment, onInterruption, stdin = nothing } = surroundings;
  const abort = new AbortController();
  const cleanUps: (() => Promise<void> | void)[] = [];
  const lastSteps: Parameters<Context['afterReport']>[0][] = [];
  let hasEndedByItself = false;
  const { promise: interrupted, resolve: interrupt } = Promise.withResolvers<Interruption>();
  /** Once output is lost, the command fails, even if it then ends in good order. */
  let lostOutput = null as Interruption | null;
  const stop = (what: Interruption, isOutputLost: boolean): void => {
    if (isOutputLost && isServer) return;
    if (isOutputLost && !abort.signal.aborted) lostOutput = what;
    abort.abort(what);
    interrupt(what);
  };
  const event: OutputFrame['event'] = (...parts) => {
    output.event(...parts);
    const failure = surroundings.stdout.failure?.() ?? null;
    if (failure !== null) stop(failure.isClosed ? 'EPIPE' : unwrittenEvent(failure), true);
  };
  const context: Context = {
    output: { ...output, event },
    signal: abort.signal,
    environment,
    resolvePath: (path) => resolvePath(surroundings, path),
    stdin,
    isTerminal: surroundings.stdout.isTTY === true,
    onExit: (cleanUp) => void cleanUps.push(cleanUp),
    afterReport: (step) => void lastSteps.push(step),
  };
  const unsubscribe = onInterruption((what) => stop(what, what === 'EPIPE'));
  try {
    const ended = run(context).then(
      (code) => ({ code: code ?? exitCodes.done }),
      (error: unknown) => ({ error }),
    );
    let first = await Promise.race([ended, interrupted]);
    if (stopMsMax !== null && (typeof first === 'string' || first === lostOutput)) {
      const interruption = first;
      const end = await withTimeout(ended, stopMsMax, () => interruption);
      first = lostOutput ?? end;
    }
    if (first instanceof CliError && first === lostOutput) reportedFailures.add(first.cause);
    if (typeof first === 'object' && 'error' in first && isAbortion(first.error, abort.signal))
      first = await interrupted;
    hasEndedByItself = typeof first === 'object' && !(first instanceof Error);
    await cleanUp(cleanUps, output);
    if (typeof first === 'string') return stoppedBy(first, output);
    if (first instanceof Error) return report(output, first, verbose);
    if ('error' in first) return report(output, first.error, verbose);
    output.end(null, first.code === exitCodes.done);
    return first.code;
  } finally {
    if (lastSteps.length > 0) {
      const { flush, failure } = surroundings.stdout;
      await flush?.();
      const isDelivered = hasEndedByItself && !failure?.();
      const isUnread = hasEndedByItself && failure?.()?.isClosed === true;
      await cleanUp(
        lastSteps.map((step) => () => step(isDelivered, isUnread)),
        output,
      );
    }
    unsubscribe();
  }
}

function unwrittenEvent({ cause }: OutputFailure): CliError {
  return new CliError(
    {
      code: 'OUTPUT_UNWRITABLE',
      message: `the output cannot be written: ${systemReason(cause)}`,
      hint: 'The command stopped at that point. If the last line of the output is incomplete, remove it before you append more.',
      exitCode: exitCodes.usage,
    },
    { cause },
  );
}

/** The errors of the output that have stopped a command, and so need no second message at exit. */
const reportedFailures = new Set<unknown>();

/** Whether an error only reports that the signal was aborted. */
function isAbortion(error: unknown, { aborted, reason }: AbortSignal): boolean {
  return aborted && (error === reason || (error instanceof Error && error.name === 'AbortError'));
}

async function* nothing(): AsyncGenerator<Uint8Array, void, undefined> {}

function stoppedBy(stop: Stop, output: OutputFrame): number {
  return report(output, new CliError({ code: 'INTERRUPTED', hint: '', ...stops[stop] }), false);
}

/**
 * Runs the cleanups one after another, in reverse order. A failure is only a warning. After the
 * timeout the remaining cleanups start together, so that one that hangs cannot block the others.
 */
async function cleanUp(
  cleanUps: (() => Promise<void> | void)[],
  output: OutputFrame,
): Promise<void> {
  const waiting = cleanUps.splice(0).reverse();
  const attempt = async (one: () => Promise<void> | void): Promise<void> => {
    try {
      await one();
    } catch (error) {
      output.warn(`cleaning up failed: ${(error as Error).message}`);
    }
  };
  const inOrder = async (): Promise<void> => {
    while (waiting.length > 0) await attempt(waiting.shift()!);
  };
  await withTimeout(inOrder(), cleanUpMsMax, () =>
    output.warn('cleaning up took too long and was not completed'),
  );
  await withTimeout(Promise.all(waiting.splice(0).map(attempt)), lateCleanUpMsMax, () => []);
}

/** Prints an error and returns its exit code. */
function report(output: OutputFrame, thrown: unknown, verbose: boolean): number {
  const error = thrown instanceof ProtocolError ? thrown : ofSystem(thrown);
  const exitCode = exitCodeOf(error);
  const code = error instanceof ProtocolError ? error.code : 'UNEXPECTED';
  const message = error instanceof Error ? error.message : String(error);
  if (verbose) output.note(stackOf(error));
  const retryable = exitCode === exitCodes.inconclusive || exitCode === exitCodes.network;
  const blame = error instanceof MachineError ? error.detail : {};
  const { mayBeApplied } = Object(thrown) as { readonly mayBeApplied?: boolean };
  const fate = mayBeApplied === undefined ? {} : { mayBeApplied };
  output.end({ code, message, hint: hintOf(error), retryable, ...blame, ...fate }, false);
  return exitCode;
}

function build(
  { version, summary, commands, showsAllHelp }: CommandLine & { readonly showsAllHelp: boolean },
  surroundings: ProcessInterface,
  invoke: (found: FoundCommand) => void,
): CommanderCommand {
  const { stdout, stderr, calledAs = 'anwansi' } = surroundings;
  const commander = new CommanderCommand('anwansi')
    .description(summary)
    .version(version, '-V, --version', 'Show the version.')
    .helpOption('-h, --help', 'Show help.')
    .helpCommand('help [command]', 'Show the help of a command.')
    .option('--json', 'Print one JSON document on standard output.')
    .option('-q, --quiet', 'Print no notes and no progress.')
    .option(
      '-v, --verbose',
      'Print more details on standard error; repeat for even more.',
      (_, n) => n + 1,
      0,
    )
    .option('--no-color', 'Turn off colors, like NO_COLOR=1.')
    .exitOverride()
    .showSuggestionAfterError()
    .configureOutput({
      writeOut: (text) => void stdout.write(asCalled(text, calledAs)),
      writeErr: (text) => void stderr.write(asCalled(text, calledAs)),
      outputError: () => {},
      getOutHelpWidth: () => stdout.columns ?? 100,
      getErrHelpWidth: () => stderr.columns ?? 100,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    });
  configureHelp(commander, showsAllHelp);
  for (const command of commands)
    command.register(commander, (path) => resolvePath(surroundings, path), invoke);
  return commander;
}

/**
 * Converts `help job show` to `job show --help`; returns other arguments unchanged.
 * @throws CliError for an unknown command
 */
function withHelpOption(words: readonly string[], commander: CommanderCommand): readonly string[] {
  const names = words.filter((word) => !word.startsWith('-'));
  if (names[0] !== 'help' || words.includes('--')) return words;
  // `help help` shows the general help.
  const asked = names.slice(names[1] === 'help' ? 2 : 1);
  let at = commander;
  for (const [place, name] of asked.entries()) {
    const next = at.commands.find((one) => one.name() === name);
    if (next === undefined) {
      const known = at.commands.map((one) => one.name());
      const meant = nearestWord(name, known);
      const path = asked.slice(0, place).map((word) => `${word} `);
      throw usageError(
        `there is no command ${[...path, name].join('')}`,
        `${meant === null ? '' : `Did you mean ${path.join('')}${meant}?\n`}See: anwansi ${path.join('')}--help`,
      );
    }
    at = next;
  }
  return [...asked, ...words.filter((word) => word.startsWith('-')), '--help'];
}

/** Handles what commander throws: help and version succeed, everything else is a usage error. */
function afterParsing(
  error: unknown,
  words: readonly string[],
  { commands }: CommandLine,
  commander: CommanderCommand,
  surroundings: ProcessInterface,
): number {
  const asked = ['commander.helpDisplayed', 'commander.version'];
  if (error instanceof CommanderError && asked.includes(error.code)) return exitCodes.done;
  // Requested with `help`, or printed to stderr because no command was given.
  if (error instanceof CommanderError && error.code === 'commander.help')
    return error.exitCode === 0 ? exitCodes.done : exitCodes.usage;
  const json = words.includes('--json');
  const output = withWriteReport(
    openOutput({ ...surroundings, ...globals(commander.opts()), json }),
  );
  const called = commandWords(words, commander);
  if (commands.some(({ name, writes }) => writes && `${name} ` === called)) output.writing(false);
  if (!(error instanceof CommanderError)) return report(output, error, false);
  const [message = '', ...rest] = error.message.replace(/^error: /, '').split('\n');
  const help = `See: anwansi ${called}--help`;
  const hint = [...rest, help].join('\n');
  return report(output, usageError(message, hint), false);
}

/** Returns the valid part of the command name in the arguments, with a trailing space: `job list `. */
function commandWords(words: readonly string[], commander: CommanderCommand): string {
  let at = commander;
  let prefix = '';
  for (const word of words) {
    const next = at.commands.find((one) => one.name() === word);
    if (next === undefined && word.startsWith('-')) continue;
    if (next === undefined) break;
    at = next;
    prefix += `${word} `;
  }
  return prefix;
}

function globals(options: Record<string, unknown>) {
  return {
    json: options.json === true,
    quiet: options.quiet === true,
    verbosity: typeof options.verbose === 'number' ? options.verbose : 0,
    color: options.color !== false,
  };
}

// Runs a command line as this process.

/** Runs this process's command line and exits with the resulting code. */
export async function runProcess(program: CommandLine, packageRoot: string): Promise<never> {
  const surroundings = processSurroundings(packageRoot);
  const exitCode = await runCommandLine(process.argv.slice(2), program, surroundings);
  return endProcess(await flushed(exitCode, surroundings.stdout));
}

/** The process's streams, environment, directory, signals and uncaught errors. */
export function processSurroundings(packageRoot: string): ProcessInterface {
  process.stderr.on('error', (error: NodeJS.ErrnoException) => {
    if (!isUnread(error)) stderrFailure ??= error;
  });
  const root = realpathSync(packageRoot);
  const { env, argv } = process;
  const current = currentDirectory();
  const directory = current === null ? null : callerDirectory(env, current, root);
  return {
    stdout: standardOutput(),
    stderr: process.stderr,
    environment: env,
    directory,
    stdin: () => process.stdin,
    calledAs: commandName({
      // Compiled files belong to an installed package.
      clone: import.meta.url.endsWith('.ts') ? root : null,
      script: argv[1] ?? '',
      directory: directory ?? '/',
      environment: env,
    }),
    onInterruption,
  };
}

/** The first error when writing to standard error, unless its reader closed it. */
let stderrFailure: Error | null = null;

/** The current directory; null if it was deleted. */
function currentDirectory(): string | null {
  try {
    return realpathSync(process.cwd());
  } catch {
    // Child processes could not be started in a deleted directory.
    process.chdir('/');
    return null;
  }
}

/** A signal that is repeated within this many milliseconds counts as the same signal. */
const echoMs = 300;

/**
 * A second signal ends the process immediately, unless it arrives within `echoMs` of the first. Such
 * duplicates are common: npm forwards the signal that the terminal has already sent, and when a
 * terminal closes, both the system and the shell send a signal.
 */
function onInterruption(callback: (what: Interruption) => void): () => void {
  let firstAt: number | null = null;
  const signalled = (signal: NodeJS.Signals): void => {
    firstAt ??= performance.now();
    if (performance.now() - firstAt > echoMs) endNow(stops[signal as Stop].exitCode);
    callback(signal as Stop);
  };
  const uncaught = (error: unknown): void =>
    callback(error instanceof Error ? error : new Error(String(error)));
  const unread = (error: NodeJS.ErrnoException): void => {
    if (isUnread(error)) callback('EPIPE');
  };
  const streams = [process.stdout, process.stderr];
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  for (const signal of signals) process.on(signal, signalled);
  for (const stream of streams) stream.on('error', unread);
  process.on('uncaughtException', uncaught).on('unhandledRejection', uncaught);
  return () => {
    for (const signal of signals) process.off(signal, signalled);
    for (const stream of streams) stream.off('error', unread);
    process.off('uncaughtException', uncaught).off('unhandledRejection', uncaught);
  };
}

/**
 * Waits until both streams are flushed, and returns the exit code. Success becomes a failure if the
 * output could not be written, for example because the disk is full.
 */
async function flushed(exitCode: number, stdout: StandardOutput): Promise<number> {
  await stdout.flush?.();
  await new Promise<void>((resolve) => process.stderr.write('', () => resolve()));
  const failure = stdout.failure?.() ?? null;
  const outputFailure = failure === null || failure.isClosed ? stderrFailure : failure.cause;
  if (outputFailure === null || reportedFailures.has(outputFailure)) return exitCode;
  const entry = codeEntry('OUTPUT_UNWRITABLE')!;
  const message =
    `error ${entry.code} the output cannot be written: ${systemReason(outputFailure)}\n` +
    'The result of a finished job is not lost: its receipt contains it, and `anwansi job list` shows the job.\n';
  await new Promise<void>((resolve) => process.stderr.write(message, () => resolve()));
  return exitCode === exitCodes.done ? entry.exitCode! : exitCode;
}

/** Milliseconds to wait for pending file operations. */
const lastReadsMs = 1_000;

/** Exits once no file operation is pending, or after the timeout. */
async function endProcess(exitCode: number): Promise<never> {
  // Remove these first. Otherwise a slow removal would look like a blocked read, and a successful
  // command would be killed by a signal.
  await finishRemovals();
  removeTemporaryFolders();
  await poll(() => !isReading() || undefined, { intervalMs: 20, timeoutMs: lastReadsMs });
  return endNow(exitCode);
}

/**
 * Exits immediately. `process.exit` would wait for threads that are blocked on a pipe without a writer
 * or on an unresponsive disk. Only a signal can end the process in that case.
 */
function endNow(exitCode: number): never {
  if (isReading()) {
    removeTemporaryFolders();
    const [signal = 'SIGKILL'] = Object.entries(stops)
      .filter(([name, stop]) => name.startsWith('SIG') && stop.exitCode === exitCode)
      .map(([name]) => name);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
  return process.exit(exitCode);
}

/** Whether a file operation is running. */
function isReading(): boolean {
  return process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'));
}
