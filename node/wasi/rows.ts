/** Words for the command that a receipt's job ran, in `verify` and in pages. */
import { shellWord } from '../text.ts';
import { type CommandOrigin, commandCall, programOrigin } from './origin.ts';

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
} as const;

/** A stranger's word, on one line and with its invisible characters written out. */
function shown(word: string): string {
  return shellWord(word).replace(
    /[\p{C}\u2028\u2029]/gu,
    (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`,
  );
}

function optionWords({ combine, okStatuses, extension, memoryMiB }: CommandOrigin): string {
  return [
    `--combine ${combine} --ok-status ${okStatuses.join()} --memory ${memoryMiB}M`,
    ...(extension === '' ? [] : [`--extension ${shown(extension)}`]),
  ].join(' ');
}

/**
 * The row that takes the place of the parameters; null for a program that claims to be no command.
 * @param copies - `program` names the reader's copy, if it was found to be the same as the job's.
 */
export function commandRows(
  program: Uint8Array,
  parameters: Uint8Array,
  copies: { readonly program: string | null },
): readonly CommandRow[] | null {
  const origin = programOrigin(program);
  const call = origin && commandCall(parameters);
  if (origin === null || call === null) return null;
  const doubtful = copies.program === null;
  const details = [
    `${itemWords[origin.cut]}; ${optionWords(origin)}`,
    `module with the SHA-256 ${origin.module}`,
    ...origin.files.map(
      ({ name, bytes, sha256 }) => `file ${shown(name)}, ${bytes} bytes, SHA-256 ${sha256}`,
    ),
  ];
  const line = [...call.env, ...call.args].map(shown).join(' ');
  return [{ name: 'command', text: doubtful ? `claimed: ${line}` : line, details, doubtful }];
}
