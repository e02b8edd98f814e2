/** The source that replaces a script which is too long for the parameters of a job. */
import { addedFolder } from './release.ts';

/** Returns a short script that runs the added file of this name as the main module. */
export function loaderSource(name: string): string {
  const path = JSON.stringify(`/${addedFolder}/${name}`);
  return (
    'from importlib.machinery import SourceFileLoader\n' +
    `exec(SourceFileLoader(__name__, ${path}).get_code(__name__))\n`
  );
}
