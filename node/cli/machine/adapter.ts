/** Selects the adapter from the options of `machine listen`. */

import type { Client } from '../../client/http/http.ts';
import type { ListenOptions } from '../../client/machines/listen.ts';
import { peerWatch } from '../../client/machines/peer-watch.ts';
import { fileAdapter, httpAdapter, logAdapter, withFixedFields } from '../../operator/adapters.ts';
import type { Adapter } from '../../program/machine.ts';
import { usageError } from '../frame/error.ts';

type AdapterValues = Readonly<Record<'http' | 'files' | 'log', string | undefined>> & {
  readonly peers: boolean;
};

export async function chosenAdapter(
  { http, files, log, peers }: AdapterValues,
  client: Client,
): Promise<{ readonly adapter: Adapter | null } & Pick<ListenOptions, 'hasChanged'>> {
  if ([http, files, log].filter((given) => given !== undefined).length + Number(peers) > 1)
    throw usageError(
      '--http, --files, --log and --peers exclude each other',
      'Listen under one name for each.',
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
