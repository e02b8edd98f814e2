/** The source that replaces a script which is too long for the parameters of a job. */
import { utf8 } from '../../../protocol/bytes.ts';
import { parameterBytesMax } from '../../../protocol/params.ts';
import { type CommandCall, commandParameters } from '../wasi/origin.ts';
import { addedFolder, sourceVariable } from './release.ts';

/** What the parameters hold for a script: its text if that fits, and otherwise a loader. */
export function passedSource(text: string, { args, env }: CommandCall): string {
  const parameters = commandParameters({ args, env: [...env, `${sourceVariable}=${text}`] });
  return utf8(parameters).length > parameterBytesMax ? loaderSource(args[1]!) : text;
}

/** Returns a short script that runs the added file of this name as the main module. */
export function loaderSource(name: string): string {
  const path = JSON.stringify(`/${addedFolder}/${name}`);
  return (
    'from importlib.machinery import SourceFileLoader\n' +
    `exec(SourceFileLoader(__name__, ${path}).get_code(__name__))\n`
  );
}
