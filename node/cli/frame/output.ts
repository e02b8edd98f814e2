/** The output of a command: its result on standard output, everything else on standard error. */
import { styleText } from 'node:util';
import { spanText, withoutControls, withoutPasswords } from '../../base/text.ts';
import type { Blame } from '../../program/machine-error.ts';
import { asCalled } from './command-name.ts';

/** An output stream: `process.stdout`, or a stand-in for tests. */
export type TextStream = {
  readonly write: (chunk: string | Uint8Array) => unknown;
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
};

export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan';

/** The output of a command. */
export type Output = {
  /**
   * Prints the result; call it once. `shown` goes to standard output. A string gets a trailing
   * newline, and bytes get one only on a terminal. With `--json`, `data` goes into the JSON document
   * instead. Control characters are escaped on a terminal; pipes and files get the exact bytes.
   * @param isVerbatim - The text contains user data, so commands in it must not be rewritten.
   */
  readonly result: (data: unknown, shown: string | Uint8Array, isVerbatim?: boolean) => void;
  /**
   * Prints one result of a streaming command immediately, as a line of text or, with `--json`, a line
   * of JSON. The final document is then printed on one line too. A terminal shows `onTerminal`.
   * If the line cannot be written, the command's signal has fired when this returns.
   */
  readonly event: (data: unknown, shown: string, onTerminal?: string) => void;
  /** Prints an informational line, unless `--quiet` is set. */
  readonly note: (line: string) => void;
  /** Prints a warning. With `--json`, the warning is also included in the document. */
  readonly warn: (line: string) => void;
  /** Prints a line only if `-v` is set. */
  readonly detail: (line: string) => void;
  /** A progress display; end it before printing the result. */
  readonly progress: () => Progress;
  /**
   * Rewrites a command line that begins with `anwansi` to what the user has to type on this machine.
   * JSON values keep `anwansi`.
   */
  readonly typed: (command: string) => string;
  /** Replaces a path in all messages with the name that the user gave. */
  readonly rename: (path: string, name: string) => void;
  /** Whether the result is one JSON document. */
  readonly json: boolean;
  /** Whether `-v` is set. */
  readonly verbose: boolean;
  /** Whether a result was already printed. */
  readonly answered: () => boolean;
};

/** An entry in the `errors` of the JSON document. */
export type OutputError = Partial<Blame> & {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly retryable: boolean;
  /** Set for a command that writes to the network. */
  readonly mayBeApplied?: boolean;
};

/** The output, with the functions that the frame calls at the end. */
export type OutputFrame = Output & {
  /** Prints the error and, with `--json`, the document. */
  readonly end: (error: OutputError | null, success: boolean) => void;
};

export type OutputOptions = {
  readonly stdout: TextStream;
  readonly stderr: TextStream;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly json: boolean;
  readonly quiet: boolean;
  /** The number of times that `-v` was given. */
  readonly verbosity: number;
  /** False with `--no-color`. */
  readonly color: boolean;
  /** What to type for `anwansi`; JSON values always have `anwansi`. */
  readonly calledAs?: string | undefined;
};

/** Version of the JSON document. */
export const documentVersion = 1;

/** Creates the output for one command. */
export function openOutput(options: OutputOptions): OutputFrame {
  const { stdout, stderr, environment, json, quiet, verbosity, calledAs = 'anwansi' } = options;
  const colored = options.color && showsColors(stderr, environment);
  const warnings: string[] = [];
  let data: unknown = null;
  let answered = false;
  let display: Progress | null = null;
  let streams = false;
  const names = new Map<string, string>();
  const named = (text: string): string =>
    [...names].reduce((renamed, [path, name]) => renamed.replaceAll(path, () => name), text);

  /** Colors a string for standard error, if that stream supports colors. */
  const style = (name: Style, text: string): string =>
    colored ? styleText(name, text, { validateStream: false }) : text;
  const line = (text: string): void => {
    display?.clear();
    stderr.write(`${asCalled(named(withoutPasswords(text)), calledAs)}\n`);
  };
  const print = (text: string): void => {
    stdout.write(`${stdout.isTTY === true ? escapeControls(text) : text}\n`);
  };
  return {
    json,
    verbose: verbosity > 0,
    rename: (path, name) => void names.set(path, name),
    typed: (command) => asCalled(command, calledAs),
    answered: () => answered,
    result: (value, shown, isVerbatim = false) => {
      answered = true;
      display?.clear();
      if (json) data = value;
      else if (typeof shown === 'string')
        print(isVerbatim ? shown : asCalled(named(shown), calledAs));
      else if (stdout.isTTY === true) print(new TextDecoder().decode(shown));
      else stdout.write(shown);
    },
    event: (value, shown, onTerminal = shown) => {
      display?.clear();
      streams = true;
      const text = stdout.isTTY === true ? onTerminal : shown;
      print(json ? JSON.stringify(value, exactly) : text);
    },
    note: (text) => {
      if (!quiet) line(harmless(text));
    },
    warn: (text) => {
      warnings.push(withoutPasswords(text));
      line(`${style('yellow', 'warning')} ${harmless(text)}`);
    },
    detail: (text) => {
      if (verbosity > 0) line(style('dim', harmless(text)));
    },
    progress: () => {
      const terminal = stderr.isTTY === true && environment.TERM !== 'dumb';
      display = startProgress(quiet ? null : stderr, terminal);
      return display;
    },
    end: (error, success) => {
      display?.end();
      if (error !== null) {
        line(`${style('red', `error ${error.code}`)} ${harmless(error.message)}`);
        if (error.mayBeApplied !== undefined)
          line(
            error.mayBeApplied
              ? 'The write may have been applied, or may still be.'
              : 'The write was not applied.',
          );
        if (error.program) line(`program     ${harmless(error.program)}`);
        if (error.links !== undefined && error.links.length > 0) {
          const makers = error.links.map(({ maker }) => maker.slice(0, 12));
          line(`capability  made by ${makers.join(', passed on by ')}`);
        }
        if (error.hint !== '') line(harmless(error.hint));
      }
      if (json) {
        const errors =
          error === null
            ? []
            : [
                {
                  ...error,
                  message: withoutPasswords(error.message),
                  hint: withoutPasswords(error.hint),
                },
              ];
        const document = { schema_version: documentVersion, success, data, warnings, errors };
        const replacer = (key: string, value: unknown): unknown =>
          typeof value === 'string' ? named(value) : exactly(key, value);
        print(JSON.stringify(document, replacer, streams ? 0 : 2));
      }
    },
  };
}

/** Keeps tabs and line endings. The escapes are those of JSON, so a JSON document keeps its value. */
function escapeControls(text: string): string {
  return text.replace(/(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}]/gu, withoutControls);
}

/** Replaces control characters, which may come from file names or untrusted sources. */
function harmless(text: string): string {
  return text.replace(/[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/gu, '\ufffd');
}

/** A JSON replacer that writes bigints as strings, because they can exceed 2^53. */
function exactly(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}

/**
 * Whether to use colors. NO_COLOR and FORCE_COLOR take precedence; otherwise the stream must be a
 * terminal that is not `dumb`.
 */
export function showsColors(
  { isTTY }: TextStream,
  { NO_COLOR, FORCE_COLOR, TERM }: OutputOptions['environment'],
): boolean {
  if (NO_COLOR !== undefined && NO_COLOR !== '') return false;
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== '') return FORCE_COLOR !== '0';
  return isTTY === true && TERM !== 'dumb';
}

/** Formats rows as left-aligned columns, two spaces apart. The first row is the header. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths = rows.reduce<number[]>(
    (most, row) => row.map((cell, column) => Math.max(most[column] ?? 0, cell.length)),
    [],
  );
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column]!))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

// The progress display: a few lines redrawn in place on a terminal, otherwise one line per change.

/** One lane in the progress display. */
export type LaneView = {
  readonly accepted: boolean;
  /** Agreeing reveals so far, and how many are needed. */
  readonly votes: number;
  readonly needed: number;
};

/** The amount done out of a total, which may be unknown. */
export type WorkCount = { readonly done: number; readonly total: number | null };

/** The progress of a long operation on an input. */
export type WorkView = {
  /** 0 to 1; null if unknown. */
  readonly share: number | null;
  readonly bytes: WorkCount | null;
  readonly items: WorkCount;
  readonly leftMs: number | null;
};

/** The state of a running job. Each string is a single line. */
export type ProgressView = {
  /** The state in a word or two: `ordered`, `running`, `revealing`. */
  readonly state: string;
  readonly elapsedMs: number;
  /** The current step within that state. A log gets it only now and then, as it does `work`. */
  readonly stage?: string | undefined;
  readonly lanes?: readonly LaneView[];
  /** Progress in units of `name`, which defaults to `subtasks`. */
  readonly subtasks?: { readonly done: number; readonly total: number; readonly name?: string };
  /** The number of executed items, if the command runs items itself. */
  readonly items?: { readonly done: number; readonly total: number };
  /** Shown instead of the subtasks. */
  readonly work?: WorkView | undefined;
  /** The current and the requested error bound, as text; null until there is a bound. */
  readonly bound?: { readonly soFar: string; readonly asked: string } | null;
  /** How much of the job the provisional result covers; null if unknown. */
  readonly guess?: string | null;
  /** What the job is waiting for, from which seats, and until when; null if it is not waiting. */
  readonly awaited?: string | null;
  /** Whether a terminal shows the view on a single line. */
  readonly isBrief?: boolean;
};

/** An active display. */
export type Progress = {
  readonly show: (view: ProgressView) => void;
  /** Removes the drawn lines; the next `show` draws them again. */
  readonly clear: () => void;
  readonly end: () => void;
};

/** Milliseconds between two updates. */
const redrawMs = 100;
/** Bounds on the interval between plain progress lines, which equals the elapsed milliseconds. */
const lineMsMin = 5_000;
const lineMsMax = 600_000;
/** Default width of a terminal. */
const defaultWidth = 80;
const barWidth = 24;

/** Starts a display on a stream; null disables it. */
export function startProgress(stream: TextStream | null, terminal: boolean): Progress {
  if (stream === null) return { show: () => {}, clear: () => {}, end: () => {} };
  return terminal ? drawing(stream) : listing(stream);
}

/** The display's lines, none longer than `width` columns. */
export function renderProgress(view: ProgressView, width: number): readonly string[] {
  const { state, elapsedMs, lanes = [], subtasks, items, work, bound, guess, awaited } = view;
  if (view.isBrief)
    return [cut(`${progressLine(view)} (${Math.floor(elapsedMs / 1_000)} s)`, width)];
  const lines = [[`${state}  ${(elapsedMs / 1_000).toFixed(1)} s`, ...leftTexts(work)].join(', ')];
  if (view.stage !== undefined) lines.push(`  ${view.stage}`);
  if (lanes.length > 0) {
    const accepted = lanes.filter((lane) => lane.accepted).length;
    lines.push(row('lanes', bar(accepted, lanes.length), `${accepted} of ${lanes.length}`));
    const open = lanes.flatMap((lane, index) => (lane.accepted ? [] : [laneText(lane, index)]));
    if (open.length > 0) lines.push(row('', open.join(', ')));
  }
  if (work !== undefined) {
    const drawn = work.share === null ? [] : [bar(work.share, 1)];
    lines.push(row('input', ...drawn, workText(work)));
  } else if (subtasks?.total) {
    const { done, total, name = 'subtasks' } = subtasks;
    lines.push(row(name, bar(done, total), `${done} of ${total}`));
  }
  if (items !== undefined && items.total > 0) {
    const { done, total } = items;
    lines.push(row('items', bar(done, total), `${done} of ${total}`));
  }
  if (bound != null) lines.push(row('bound', `${bound.soFar} so far, ${bound.asked} asked`));
  if (guess != null) lines.push(row('guess', `${guess}, provisional`));
  if (awaited != null) lines.push(row('waiting', awaited));
  return lines.map((text) => cut(text, width));
}

/** The display as one plain line. */
export function progressLine(view: ProgressView): string {
  const { state, lanes = [], subtasks, work, bound, guess, awaited } = view;
  const accepted = lanes.filter((lane) => lane.accepted).length;
  return [
    state,
    ...(lanes.length > 0 ? [`${accepted} of ${lanes.length} lanes`] : []),
    ...(work === undefined && subtasks?.total ? [partsText(subtasks)] : []),
    ...(work === undefined ? [] : [workText(work), ...leftTexts(work)]),
    ...(view.stage === undefined ? [] : [view.stage]),
    ...(bound == null ? [] : [`bound ${bound.soFar}`]),
    ...(guess == null ? [] : [`provisional guess for ${guess}`]),
    ...(awaited == null ? [] : [`waiting for ${awaited}`]),
  ].join(', ');
}

function partsText({
  done,
  total,
  name = 'subtasks',
}: NonNullable<ProgressView['subtasks']>): string {
  return `${done} of ${total} ${name}`;
}

function workText({ bytes, items }: WorkView): string {
  const count = ({ done, total }: WorkCount, text: (amount: number) => string): string =>
    total === null ? text(done) : `${text(done)} of ${text(total)}`;
  const itemsText = `${count(items, String)} ${(items.total ?? items.done) === 1 ? 'item' : 'items'}`;
  if (bytes === null) return itemsText;
  const most = bytes.total ?? bytes.done;
  const power = Math.min(Math.floor(Math.log10(Math.max(most, 1)) / 3), byteUnits.length - 1);
  const unit = 1_000 ** power;
  const amount = (all: number) => String(Number((all / unit).toFixed(most < 10 * unit ? 1 : 0)));
  return `${count(bytes, amount)} ${byteUnits[power]}, ${itemsText}`;
}

const byteUnits = ['B', 'kB', 'MB', 'GB', 'TB'] as const;

function leftTexts(work: WorkView | undefined): readonly string[] {
  return work?.leftMs == null ? [] : [`about ${spanText(Math.max(work.leftMs, 1_000))} left`];
}

function drawing(stream: TextStream): Progress {
  let drawn = 0;
  let latest: ProgressView | null = null;
  let timer: NodeJS.Timeout | null = null;

  const clear = (): void => {
    if (drawn > 0) stream.write(`\x1b[${drawn}A\x1b[0J`);
    drawn = 0;
  };
  const draw = (): void => {
    timer = null;
    if (latest === null) return;
    // Leaves one column free, because some terminals wrap a line that fills the last one.
    const lines = renderProgress(latest, Math.max(20, (stream.columns ?? defaultWidth) - 1));
    clear();
    stream.write(`${lines.join('\n')}\n`);
    drawn = lines.length;
  };
  return {
    show: (view) => {
      const first = latest === null;
      latest = view;
      if (first) draw();
      else timer ??= setTimeout(draw, redrawMs).unref();
    },
    clear,
    end: () => {
      if (timer !== null) clearTimeout(timer);
      timer = null;
      latest = null;
      clear();
    },
  };
}

function listing(stream: TextStream): Progress {
  let last = '';
  let lastLine = '';
  let dueMs = 0;
  const show = (view: ProgressView): void => {
    const accepted = (view.lanes ?? []).filter((lane) => lane.accepted).length;
    const milestone = `${view.state} ${accepted} ${view.guess}`;
    const { work, stage, elapsedMs } = view;
    const text = progressLine(view);
    const isUpdateDue = (work ?? stage) !== undefined && elapsedMs >= dueMs && text !== lastLine;
    if (milestone === last && !isUpdateDue) return;
    [last, lastLine] = [milestone, text];
    dueMs = elapsedMs + Math.min(Math.max(elapsedMs, lineMsMin), lineMsMax);
    stream.write(`${text}\n`);
  };
  return { show, clear: () => {}, end: () => {} };
}

function laneText({ votes, needed }: LaneView, index: number): string {
  return `lane ${index}: ${votes} of ${needed} agree`;
}

function row(label: string, ...parts: readonly string[]): string {
  return `  ${label.padEnd(9)} ${parts.join('  ')}`;
}

function bar(done: number, total: number): string {
  const filled = Math.floor((barWidth * done) / total);
  return '█'.repeat(filled) + '░'.repeat(barWidth - filled);
}

function cut(text: string, width: number): string {
  const letters = [...text];
  return letters.length <= width ? text : `${letters.slice(0, width - 1).join('')}…`;
}
