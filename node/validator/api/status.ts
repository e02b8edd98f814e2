/** The routes for the node itself: health, status, peers, and the duties of its seat. */
import { hex } from '../../../protocol/bytes.ts';
import type { NameView } from '../../api-schema/name-view.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import type { Health, Peer, Status } from '../../api-schema/schemas.ts';
import type { Backlog } from './back-pressure.ts';
import type { ApiDeps } from './dependencies.ts';
import { epochOf } from './epoch-view.ts';
import { badCursor } from './jobs.ts';
import { limitsViewOf } from './limits-view.ts';
import { json, type Route, route } from './route.ts';
import { finalFreshness, healthOf, healthStatus, statusOf } from './status-view.ts';

/** The routes of the node itself. */
export function statusRoutes(deps: ApiDeps, backlog: Backlog): readonly Route[] {
  const { node, software } = deps;
  const status = (): Status => {
    const peers = deps.peers().filter((peer) => peer.connected).length;
    const tableGrowth = deps.tableGrowth?.() ?? null;
    const host = { software, peers, addresses: deps.addresses(), tableGrowth };
    return statusOf(node, { ...host, backlogMs: backlog.ms() });
  };
  return [
    route(routes.status, ({ request, context }) => {
      const readOnly = context.get('scope') !== 'submit' && !request.headers.has('authorization');
      return json(readOnly ? { ...status(), readOnly } : status());
    }),
    route(routes.measureUplink, async ({ query: { bytes } }) => {
      const rate = await node.uplink(bytes);
      return json({ bytesPerSecond: rate && Math.ceil(1_000 * rate) });
    }),
    route(routes.epoch, () => json(epochOf(node))),
    route(routes.limits, () => json(limitsViewOf(node))),
    route(routes.limitChanges, async ({ query }) =>
      json({ ...finalFreshness(node), ...(await node.adminChanges(node.rules.network, query)) }),
    ),
    route(routes.names, () => json({ data: nameViews(deps) })),
    route(routes.dissent, ({ query: { program } }) => json(node.dissent(program))),
    ...healthRoutes(async () => healthOf(status(), await deps.findings())),
    ...pageRoutes(deps),
  ];
}

function nameViews({ node, names }: ApiDeps): NameView[] {
  const byKey = new Map(names?.().map((signed) => [hex(signed.statement.key), signed]));
  return node.rules.seats.flatMap(({ publicKey }, seat) => {
    const key = hex(publicKey);
    const signed = byKey.get(key);
    if (signed === undefined || signed.statement.name === '') return [];
    return [{ seat, ...signed.statement, key, signature: hex(signed.signature) }];
  });
}

/** Anyone can send probes, so they share one check for this long. */
const probeMs = 1_000;

function healthRoutes(health: () => Promise<Health>): readonly Route[] {
  let probed: { readonly atMs: number; readonly health: Promise<Health> } | undefined;
  const bareHealth = async (): Promise<Health> => {
    if (probed === undefined || performance.now() - probed.atMs > probeMs)
      probed = { atMs: performance.now(), health: health() };
    const { state } = await probed.health;
    return { state: state === 'ready' ? state : 'unready', findings: [] };
  };
  return [
    route(routes.health, async () => {
      const found = await health();
      return json(found, healthStatus(found));
    }),
    route(
      routes.liveness,
      () => new Response('live\n', { headers: { 'content-type': 'text/plain' } }),
    ),
    route(routes.readiness, async ({ context }) => {
      const found = await (context.get('scope') === 'probe' ? bareHealth() : health());
      return json(found, found.state === 'ready' ? 200 : 503);
    }),
  ];
}

function pageRoutes({ node, peers, duties }: ApiDeps): readonly Route[] {
  return [
    route(routes.peers, ({ query: { cursor, limit } }) =>
      json(pageOfPeers(peers(), cursor ?? '', limit)),
    ),
    route(routes.dutySummary, async () => json(await node.dutySummary())),
    route(routes.duties, async ({ query: { cursor, limit } }) =>
      json(await duties(cursor ?? null, limit).catch(badCursor)),
    ),
  ];
}

/** Peers in a stable order; the cursor is the position of the last one. */
function pageOfPeers(peers: readonly Peer[], after: string, limit: number) {
  // A peer that was never reached has an address but no id.
  const placed = peers.map((peer) => ({ peer, place: `${peer.id}|${peer.addresses[0] ?? ''}` }));
  const rest = placed
    .filter(({ place }) => place > after)
    .sort((a, b) => (a.place < b.place ? -1 : 1));
  const page = rest.slice(0, limit);
  const next = rest.length > limit ? page.at(-1)!.place : null;
  return { data: page.map(({ peer }) => peer), next };
}
