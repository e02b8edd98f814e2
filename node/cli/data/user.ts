/** Describes the user of a command to the code that opens data sets. */
import type { DataUser } from '../../client/data-sets/open.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import type { Context } from '../frame/command.ts';

export function dataUser(context: Context): DataUser {
  const { environment, signal, output } = context;
  return { dataDir: dataDirectory(context, undefined), environment, signal, warn: output.warn };
}
