/** The routes that show machines and entries. They are changed by transactions. */
import { z } from '@hono/zod-openapi';
import { hex, unhex } from '../../protocol/brand.ts';
import { isRevoked } from '../../protocol/ledger/machines/delivery.ts';
import type { MachineStore } from '../../protocol/ledger/machines/store.ts';
import { type Capability, heldIn, ownedEntryCodec } from '../../protocol/machine/value.ts';
import { type Cid, formatCid } from '../../protocol/merkle/cid.ts';
import { machineOf } from '../program/machine.ts';
import {
  type EntryView,
  entrySchema,
  type HolderView,
  holderSchema,
  type MachineView,
  machineSchema,
  pageOf,
} from './contract.ts';
import { ApiServerError } from './error.ts';
import type { ApiParts } from './parts.ts';
import { hex32, json, type Route, route } from './route.ts';

/** Characters after which a page ends early: entries can be large. */
const pageLengthMax = 500_000;

const name = z.string().max(256);
const paging = {
  cursor: name.optional(),
  limit: z.coerce.number().int().min(1).max(1_000).default(100),
};
const answer = (description: string, schema: z.ZodType) => ({
  200: { description, content: { 'application/json': schema } },
});

export function machineRoutes({ node: { machines } }: ApiParts): readonly Route[] {
  const params = z.strictObject({ address: hex32 });
  return [
    route({
      method: 'get',
      path: '/v1/machines',
      summary: 'Machines, in the order of their addresses',
      query: z.strictObject(paging),
      answers: answer('A page of machines.', pageOf(machineSchema)),
      problems: [],
      handle: ({ query }) =>
        pageFrom(machines.addresses(), query, (address) => machineView(machines.store(), address)),
    }),
    route({
      method: 'get',
      path: '/v1/machines/{address}',
      summary: 'A machine: its program, tokens, inbox and turn',
      params,
      answers: answer('The machine.', machineSchema),
      problems: [404],
      handle: ({ params: { address } }) => json(machineView(machines.store(), address)),
    }),
    route({
      method: 'get',
      path: '/v1/machines/{address}/holders',
      summary: 'Entries with a capability to use or administer a machine',
      params,
      query: z.strictObject(paging),
      answers: answer('A page of holders.', pageOf(holderSchema)),
      problems: [],
      handle: ({ params: { address }, query }) =>
        pageFrom(machines.holders(address), query, (place): HolderView => {
          const store = machines.store();
          const [holder, key] = [place.slice(0, address.length), place.slice(address.length)];
          const capabilities = heldIn(store.entry(unhex(holder)!, key).get())
            .filter((one) => hex(machineOf(one)) === address)
            .map((one) => capabilityView(store, one));
          return { holder, key, capabilities };
        }),
    }),
    route({
      method: 'get',
      path: '/v1/accounts/{key}/entries',
      summary: 'Entries of an account or a machine; with prefix=inbox/ the messages to an account',
      params: z.strictObject({ key: hex32 }),
      query: z.strictObject({
        ...paging,
        prefix: name.default(''),
        context: name.optional(),
        from: hex32.optional(),
      }),
      answers: answer('A page of entries.', pageOf(entrySchema)),
      problems: [],
      handle: ({ params: { key: owner }, query: { prefix, context, from, ...page } }) => {
        const [store, address] = [machines.store(), unhex(owner)!];
        const isWanted = (key: string): boolean => {
          if (!key.startsWith(prefix)) return false;
          if ((context ?? from) === undefined) return true;
          const { envelope } = store.entry(address, key).get()!;
          return (
            envelope !== null &&
            envelope.context === (context ?? envelope.context) &&
            (from === undefined || hex(envelope.from) === from)
          );
        };
        return pageFrom([...machines.keys(owner)].filter(isWanted), page, (key) =>
          entryView(store, address, key),
        );
      },
    }),
  ];
}

function pageFrom<T>(
  names: Iterable<string>,
  { cursor = '', limit }: { readonly cursor?: string | undefined; readonly limit: number },
  view: (name: string) => T,
): Response {
  const data: T[] = [];
  let length = 0;
  for (const next of [...names].filter((one) => one >= cursor).sort()) {
    if (data.length === limit || length > pageLengthMax) return json({ data, next });
    data.push(view(next));
    length += JSON.stringify(data.at(-1)).length;
  }
  return json({ data, next: null });
}

/** @throws ApiServerError API_MACHINE_UNKNOWN */
function machineView(store: MachineStore, address: string): MachineView {
  const machine = store.machine(unhex(address)!).get();
  if (machine === null) throw new ApiServerError({ code: 'API_MACHINE_UNKNOWN', address });
  const { program, suspended, published, lossExponent, revision, inbox, turn, lastFailure } =
    machine;
  return {
    ...{ address, program: formatCid(program as Cid), suspended, published: [...published] },
    ...{ loss: `1e-${lossExponent}`, tokens: `${store.cursor.tokens(unhex(address)!)}` },
    ...{ revision, waiting: inbox.length, turn: turn && hex(turn) },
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
    ...{ to: hex(to), context, use, methods: methods && [...methods], expiresMs },
    ...{ through: links.map(({ maker }) => hex(maker)), revoked: isRevoked(store, capability) },
  };
}
