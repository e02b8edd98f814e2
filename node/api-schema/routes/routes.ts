/**
 * Every route of the HTTP API, declared once for the server, the client and the OpenAPI document.
 *
 * A *declaration* (`declaration.ts`) has the route's method and path, the schemas of its parameters,
 * the limits of its body, and the schemas of its responses. It has no behavior.
 *
 * - The server adds a handler with `route(routes.job, handler)` in `../../validator/api/`.
 * - The client sends a request with `call(transport, routes.job, { params })` in `../../client/http/`.
 *   The types of the parameters and of the response follow from the declaration.
 *
 * To add a route, declare it in the file of its subject and add its handler. A test fails if a route is
 * declared but not served, or served but not declared.
 */

import { accountDeclarations } from './accounts.ts';
import { attestationDeclarations } from './attestations.ts';
import { blobDeclarations } from './blobs.ts';
import { chainDeclarations } from './chain.ts';
import { explorerDeclarations } from './explorer.ts';
import { jobDeclarations } from './jobs.ts';
import { laneDeclarations } from './lanes.ts';
import { machineDeclarations } from './machines.ts';
import { nodeDeclarations } from './node.ts';
import { statementDeclarations } from './statements.ts';
import { tableDeclarations } from './tables.ts';

export const routes = {
  ...accountDeclarations,
  ...jobDeclarations,
  ...nodeDeclarations,
  ...chainDeclarations,
  ...tableDeclarations,
  ...machineDeclarations,
  ...blobDeclarations,
  ...attestationDeclarations,
  ...statementDeclarations,
  ...explorerDeclarations,
  ...laneDeclarations,
};
