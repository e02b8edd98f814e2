/** Fetches the names that validators have declared, without verifying them. */
import type { NameView } from '../../api-schema/name-view.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import type { Client } from './http.ts';
import { call } from './json-request.ts';
import { type Asking, transportOf } from './transport.ts';

export async function declaredNames(node: Client, asking?: Asking): Promise<readonly NameView[]> {
  return (await call(transportOf(node), routes.names, {}, asking)).data;
}
