/** Selects the adapter from the options of `machine listen`. */

import type { Client } from '../../client/http/http.ts';
import type { ListenOptions } from '../../client/machines/listen.ts';
import { peerWatch } from '../../client/machines/peer-watch.ts';
import type { Adapter } from '../../program/machine.ts';
import {
  fileAdapter,
  httpAdapter,
  logAdapter,
  withFixedFields,
} from '../../validator/operator/machine-adapters.ts';
import type { OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

export const adapterOptions = {
  http: {
    kind: 'text',
    placeholder: 'URL',
    describe: 'Forward get {path} and post {path, body} messages to this base URL.',
  },
  files: {
    kind: 'path',
    placeholder: 'DIR',
    describe: 'Answer read, write and delete {name, text} in this folder.',
  },
  log: {
    kind: 'path',
    placeholder: 'FILE',
    describe: 'Append each message to this file, as a line of JSON.',
  },
  peers: { kind: 'flag', describe: 'Answer watch [PEER, …] when the node loses or finds one.' },
} as const;

type AdapterValues = OptionValues<typeof adapterOptions>;

export async function chosenAdapter(
  { http, files, log, peers }: AdapterValues,
  client: Client,
): Promise<{ readonly adapter: Adapter | null } & Pick<ListenOptions, 'hasChanged'>> {
  if ([http, files, log].filter((given) => given !== undefined).length + Number(peers) > 1)
    throw usageError(
      '--http, --files, --log and --peers exclude each other',
      'Run a separate listener, with its own name, for each.',
    );
  if (peers) return peerWatch(client);
  if (files !== undefined) return { adapter: withFixedFields(await fileAdapter(files)) };
  if (log !== undefined) return { adapter: await logAdapter(log) };
  if (http === undefined) return { adapter: null };
  const url = URL.parse(http);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname)
    throw usageError(
      '--http takes a URL without a user, query or fragment',
      'Write it like https://example.org/api/.',
    );
  return { adapter: withFixedFields(httpAdapter(url)) };
}
