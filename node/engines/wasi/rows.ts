/** Describes the command that a receipt's job ran, for `verify` and the web pages. */
import { oneLine, shellWord } from '../../base/text.ts';
import { timeText } from './clock.ts';
import { type CommandSetting, commandCall, programOrigin } from './origin.ts';

export type CommandRow = {
  readonly name: 'command';
  readonly text: string;
  readonly details: readonly string[];
  readonly doubtful: boolean;
};

const itemWords = {
  lines: 'once for each part of the input, cut at line ends',
  whole: 'once for each file of the input',
  each: 'once for each file of the input, with its path',
  none: 'once, without input',
} as const;

const shown = (word: string): string => oneLine(shellWord(word));

/** How often a command ran, and with which options. */
export function settingWords(setting: Omit<CommandSetting, 'name'>): string {
  const { combine, okStatuses, extension, memoryMiB, header, decompress } = setting;
  return [
    `${itemWords[setting.cut]};`,
    ...(setting.cut !== 'none' && (combine === 'sum' || combine === 'json')
      ? ['the numbers in the outputs were added up;']
      : []),
    `--combine ${combine} --ok-status ${okStatuses.join()} --memory ${memoryMiB}M`,
    ...(extension === '' ? [] : [`--extension ${shown(extension)}`]),
    ...(header ? ['--header'] : []),
    ...(decompress ? ['--decompress'] : []),
    ...(setting.time === undefined ? [] : [`--time ${timeText(setting.time)}`]),
  ].join(' ');
}

/**
 * The row that is shown instead of the parameters; null if the program does not claim to be a command.
 * @param copies - `program` is the name of the reader's copy, if that matched the job's program.
 */
export function commandRows(
  program: Uint8Array,
  parameters: Uint8Array,
  copies: { readonly program: string | null },
): readonly CommandRow[] | null {
  const origin = programOrigin(program);
  if (origin === null) return null;
  const call = commandCall(parameters, origin);
  const doubtful = copies.program === null;
  const details = [settingWords(origin), `module with the SHA-256 ${origin.module}`];
  if (call === null) {
    const given = oneLine(new TextDecoder().decode(parameters));
    const text =
      'not shown: `anwansi exec` did not write these parameters, so the command may interpret them differently';
    return [{ name: 'command', text, details: [given, ...details], doubtful: true }];
  }
  if (call.env.length > 0) details.unshift(`environment ${call.env.map(shown).join(' ')}`);
  const line = call.args.map(shown).join(' ');
  return [{ name: 'command', text: doubtful ? `claimed: ${line}` : line, details, doubtful }];
}

/** The same information as JSON. `call` is null where the row says "not shown". */
export function commandDocument(program: Uint8Array, parameters: Uint8Array) {
  const origin = programOrigin(program);
  return origin && { ...origin, call: commandCall(parameters, origin) };
}
