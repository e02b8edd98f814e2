/** The read-only routes for machines and entries. Changes go through transactions. */
import { hex, unhex } from '../../../protocol/bytes.ts';
import { isRevoked } from '../../../protocol/ledger/machines/access.ts';
import { waitingAt, waitingCount } from '../../../protocol/ledger/machines/inbox.ts';
import type { MachineRecord, MachineStore } from '../../../protocol/ledger/machines/store.ts';
import { turnsOf } from '../../../protocol/ledger/machines/turns.ts';
import type { SharedTask, TurnTask } from '../../../protocol/ledger/tasks/store.ts';
import { type Capability, heldIn, ownedEntryCodec } from '../../../protocol/machine/value.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { heightMax } from '../../../protocol/params.ts';
import type { Freshness } from '../../api-schema/freshness.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import type {
  EntryView,
  HolderView,
  MachineView,
  TurnView,
  WaitingView,
} from '../../api-schema/schemas.ts';
import { wait } from '../../base/async.ts';
import { machineOf } from '../../program/machine.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { json, type Route, route } from './route.ts';
import { finalFreshness } from './status-view.ts';

/** A page ends early after this many characters, because entries can be large. */
const pageLengthMax = 500_000;
/** Maximum number of waiting requests. Further ones return at once, so that connections stay free. */
const waitingCountMax = 128;

export function machineRoutes({ node }: ApiDeps): readonly Route[] {
  const { machines } = node;
  return [
    route(routes.machines, ({ query }) =>
      pageFrom(node, machines.addresses(query.cursor), query, (address) =>
        machineView(machines.store(), address),
      ),
    ),
    route(routes.machine, ({ params: { address } }) =>
      json({ ...machineView(machines.store(), address), ...indexFreshness(node) }),
    ),
    route(routes.machineHolders, ({ params: { address }, query }) =>
      pageFrom(node, machines.holders(address, query.cursor), query, (place): HolderView => {
        const store = machines.store();
        const holder = place.slice(0, address.length);
        const key = place.slice(address.length);
        const capabilities = heldIn(store.entry(unhex(holder)!, key).get())
          .filter((one) => hex(machineOf(one)) === address)
          .map((one) => capabilityView(store, one));
        return { holder, key, capabilities };
      }),
    ),
    route(routes.machineInbox, ({ params: { address }, query }) => {
      const store = machines.store();
      const { turn } = machineAt(store, address);
      const task = turn && (store.task(turn).get() as SharedTask | TurnTask);
      const begun = new Set(task ? turnsOf(task).flatMap(({ batches }) => batches) : []);
      return pageFrom(
        node,
        sortedFrom(
          waitingAt(store, unhex(address)!).map(({ batch }) => sortable(batch)),
          query,
        ),
        query,
        (number): WaitingView => {
          const { from, messages, budget } = store.batch(Number(number)).get()!;
          const running = begun.has(Number(number));
          return {
            from: hex(from),
            methods: messages.map(({ method }) => method),
            budget: `${budget}`,
            running,
          };
        },
      );
    }),
    route(routes.machineChanges, async ({ params: { address }, query }) => {
      machineAt(machines.store(), address);
      return json({
        ...indexFreshness(node),
        ...(await node.adminChanges(unhex(address)!, query)),
      });
    }),
    route(routes.machineTurns, ({ params: { address }, query }) => {
      const store = machines.store();
      machineAt(store, address);
      const turns = new Map<string, TurnView>();
      for (const job of machines.turns(address)) {
        const { state, includedHeight: height, ended } = store.cursor.job(unhex(job)!)!;
        turns.set(sortable(heightMax - height), { job, state, height, endedHeight: ended });
      }
      return pageFrom(node, sortedFrom([...turns.keys()], query), query, (place) =>
        turns.get(place),
      );
    }),
    route(
      routes.accountEntries,
      ({ params: { key: owner }, query: { prefix, cursor = '', ...page } }) => {
        const keys = withPrefix(machines.keys(owner, cursor > prefix ? cursor : prefix), prefix);
        return pageFrom(node, keys, page, (key) => entryView(machines.store(), unhex(owner)!, key));
      },
    ),
    inboxRoute(node),
  ];
}

function inboxRoute(node: ApiDeps['node']): Route {
  const { machines, watch } = node;
  let waiting = 0;
  return route(
    routes.accountInbox,
    async ({ request, params: { key }, query: { cursor, limit, context, from, waitMs } }) => {
      const address = unhex(key)!;
      let minSerial = Number(cursor ?? 0);
      const look = (): Response | null => {
        const store = machines.store();
        const found: number[] = [];
        for (const serial of machines.received(key, minSerial)) {
          const sent = store.entry(address, `inbox/${serial}`).get()!.envelope!;
          const isWanted =
            sent.context === (context ?? sent.context) &&
            (from === undefined || hex(sent.from) === from);
          if (isWanted && found.push(serial) > limit) break;
        }
        minSerial = Math.max(minSerial, store.counts().next);
        if (found.length === 0) return null;
        return pageFrom(node, found.map(sortable), { limit }, (serial) =>
          entryView(store, address, `inbox/${Number(serial)}`),
        );
      };
      let page = look();
      if (page === null && waitMs > 0 && waiting < waitingCountMax) {
        const arrived = new AbortController();
        const unwatch = watch(({ kind }) => {
          if (kind === 'final') page ??= look();
          if (page !== null) arrived.abort();
        });
        waiting += 1;
        await wait(waitMs, AbortSignal.any([arrived.signal, request.signal])).catch(
          () => undefined,
        );
        waiting -= 1;
        unwatch();
      }
      return page ?? json({ data: [], next: null, ...indexFreshness(node) });
    },
  );
}

function indexFreshness(node: ApiDeps['node']): Freshness {
  return finalFreshness(node, node.machines.timeMs());
}

function sortable(number: number): string {
  return `${number}`.padStart(16, '0');
}

function sortedFrom(
  names: readonly string[],
  { cursor = '' }: { readonly cursor?: string | undefined },
): readonly string[] {
  return names.filter((one) => one >= cursor).sort();
}

/** @param keys - In ascending order, starting at or after the prefix. */
function* withPrefix(keys: Iterable<string>, prefix: string): Generator<string, void, undefined> {
  for (const key of keys) {
    if (!key.startsWith(prefix)) return;
    yield key;
  }
}

/** @param names - In ascending order from the cursor. Only the names on the page are read. */
function pageFrom<T>(
  node: ApiDeps['node'],
  names: Iterable<string>,
  { limit }: { readonly limit: number },
  view: (name: string) => T,
): Response {
  const data: T[] = [];
  let length = 0;
  for (const next of names) {
    if (data.length === limit || length > pageLengthMax)
      return json({ data, next, ...indexFreshness(node) });
    data.push(view(next));
    length += JSON.stringify(data.at(-1)).length;
  }
  return json({ data, next: null, ...indexFreshness(node) });
}

/** @throws ApiServerError API_MACHINE_UNKNOWN */
function machineAt(store: MachineStore, address: string): MachineRecord {
  const machine = store.machine(unhex(address)!).get();
  if (machine === null) throw new ApiServerError({ code: 'API_MACHINE_UNKNOWN', address });
  return machine;
}

function machineView(store: MachineStore, address: string): MachineView {
  const machine = machineAt(store, address);
  const { program, suspended, published, lossExponent, revision, turn, lastFailure } = machine;
  return {
    address,
    program: formatCid(program as Cid),
    suspended,
    published: [...published],
    loss: `1e-${lossExponent}`,
    tokens: `${store.cursor.tokens(unhex(address)!)}`,
    revision,
    waiting: waitingCount(machine),
    turn: turn && hex(turn),
    alone: machine.isAlone ?? false,
    deleted: machine.isDeleted ?? false,
    lastFailure: lastFailure && { code: lastFailure.code, detail: lastFailure.detail },
  };
}

function entryView(store: MachineStore, owner: Uint8Array, key: string): EntryView {
  const entry = store.entry(owner, key).get()!;
  const { envelope: sent } = entry;
  return {
    key,
    text: entry.value.text,
    capabilities: heldIn(entry).map((one) => capabilityView(store, one)),
    envelope: sent && {
      from: hex(sent.from),
      method: sent.method,
      context: sent.context,
      tokens: `${sent.tokens}`,
    },
    bytes: hex(ownedEntryCodec.encode(entry)),
  };
}

function capabilityView(
  store: MachineStore,
  capability: Capability,
): EntryView['capabilities'][number] {
  const { to, context, use, methods, expiresMs, links } = capability;
  return {
    to: hex(to),
    context,
    use,
    methods: methods && [...methods],
    expiresMs,
    through: links.map(({ maker }) => hex(maker)),
    revoked: isRevoked(store, capability),
  };
}
