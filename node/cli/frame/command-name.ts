/** Detects how this program was invoked, so that messages show commands that users can copy and run. */
import { basename, delimiter, dirname, relative, sep } from 'node:path';
import { shellWord } from '../../base/text.ts';

/** How this process was started, which determines how the user can start it again. */
export type Call = {
  /** The root of the clone when running from source; null when running a compiled package. */
  readonly clone: string | null;
  /** The path of the script; for an installed program, the link that npm created. */
  readonly script: string;
  /** The caller's directory. */
  readonly directory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
};

/** Returns what the user has to type in place of `anwansi`. */
export function commandName({ clone, script, directory, environment }: Call): string {
  const { PATH = '', npm_command: npm, npm_config_package: fetched } = environment;
  const isLink = basename(script) === 'anwansi';
  if (clone !== null && !isLink) {
    const isInside = `${directory}${sep}`.startsWith(`${clone}${sep}`);
    return `npm ${isInside ? '' : `--prefix ${shellWord(clone)} `}run -s anwansi --`;
  }
  // npx adds its programs to the PATH for that one command only.
  if (npm === 'exec' && fetched) return `npx --package ${shellWord(fetched)} anwansi`;
  const isFound = npm === undefined && PATH.split(delimiter).includes(dirname(script));
  if (isFound || !isLink) return 'anwansi';
  const near = relative(directory, script);
  return shellWord(near.startsWith('..') ? script : near);
}

/**
 * Replaces `anwansi` with `name` in the commands of a message. A command is recognized at the start of
 * a line, or after a backtick, a colon, `&&` or two spaces.
 */
export function asCalled(text: string, name: string): string {
  return text.replace(/(?<=^|`|: |&& | {2})anwansi (?=[a-z[-])/gm, () => `${name} `);
}
