/** How this program was called, so that messages show commands that can be copied. */
import { basename, delimiter, dirname, relative, sep } from 'node:path';
import { shellWord } from '../../text.ts';

/** How this process was started, which tells how to start the next one. */
export type Call = {
  /** Folder of the clone whose sources run; null for the compiled files of a package. */
  readonly clone: string | null;
  /** The path of the script; for an installed program, the link that npm created. */
  readonly script: string;
  /** The caller's directory. */
  readonly directory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
};

/** What to type for `anwansi` in a command that can be copied. */
export function commandName({ clone, script, directory, environment }: Call): string {
  const { PATH = '', npm_command: npm, npm_config_package: fetched } = environment;
  const isLink = basename(script) === 'anwansi';
  if (clone !== null && !isLink) {
    const isInside = `${directory}${sep}`.startsWith(`${clone}${sep}`);
    return `npm ${isInside ? '' : `--prefix ${shellWord(clone)} `}run -s anwansi --`;
  }
  // npx adds its programs to the PATH of that single command only.
  if (npm === 'exec' && fetched) return `npx --package ${shellWord(fetched)} anwansi`;
  const isFound = npm === undefined && PATH.split(delimiter).includes(dirname(script));
  if (isFound || !isLink) return 'anwansi';
  const near = relative(directory, script);
  return shellWord(near.startsWith('..') ? script : near);
}

/**
 * A message in which commands are written as they have to be typed; they start a line, or follow a
 * mark.
 */
export function asCalled(text: string, name: string): string {
  return text.replace(/(?<=^|`|: |&& | {2})anwansi (?=[a-z[-])/gm, () => `${name} `);
}
