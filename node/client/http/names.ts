/** Fetches the names that validators have declared, without verifying them. */
import type { NameView } from '../../api-schema/name-view.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { nullIfNotFound } from './error.ts';
import type { Client } from './http.ts';
import { call } from './json-request.ts';
import { type Asking, transportOf } from './transport.ts';

/** Empty for a node that is too old to have the route. */
export async function declaredNames(node: Client, asking?: Asking): Promise<readonly NameView[]> {
  const names = await call(transportOf(node), routes.names, {}, asking).catch(nullIfNotFound);
  return names?.data ?? [];
}
