/** The API routes for the chain: genesis, trust file, headers, blocks, and entries of the state. */

import { transactionId } from '../../../protocol/account/transaction.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { blockItemCodec, transactionsIn } from '../../../protocol/ledger/block.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import { mapGet } from '../../../protocol/merkle/map.ts';
import { genesisHeader } from '../../../protocol/receipt/trust/genesis-header.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import {
  type BlockView,
  bytesType,
  cborType,
  type HeaderView,
  type StateEntry,
} from '../../api-schema/schemas.ts';
import type { AnwansiNode, FinalBlock } from '../runtime/node-interface.ts';
import { HistoryError } from '../storage/chain/history-limit.ts';
import { actionView } from './action-view.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { bytesResponse, json, type Route, route } from './route.ts';
import { finalFreshness } from './status-view.ts';

/** Maximum number of concurrent block listings. Each one reads whole blocks. */
const listCountMax = 4;

const forever = { 'cache-control': 'public, max-age=31536000, immutable' };

/** The routes of the chain. */
export function chainRoutes(deps: ApiDeps): readonly Route[] {
  const { node } = deps;
  const { genesis } = node.rules;
  const bytes = genesisCodec.encode(genesis);
  const trust = formatTrust(checkpointOf(genesis, devPolicy));
  return [
    route(routes.snapshot, async ({ params }) =>
      bytesResponse(await node.history.answerSnapshot(unhex(params.request)!), bytesType),
    ),
    route(routes.genesis, () => bytesResponse(bytes, cborType)),
    route(
      routes.trust,
      () => new Response(trust, { headers: { 'content-type': 'application/json' } }),
    ),
    ...blockRoutes(deps),
    stateRoute(deps),
  ];
}

function blockRoutes({ node }: ApiDeps): readonly Route[] {
  const lists = places(listCountMax, 'lists of blocks');
  return [
    route(routes.blocks, ({ query: { from, limit } }) =>
      lists(async () => {
        const top = node.state().final.header.height;
        let height = Math.min(from ?? top, top);
        const data: BlockView[] = [];
        // A node that started from a later block does not have the earlier ones.
        for (; height > 0 && data.length < limit; height--) {
          const block = await node.block(height);
          if (block === null && data.length === 0 && height < node.history.start())
            throw unknownBlock(node, String(height), height);
          if (block === null) return json({ data, next: null });
          data.push(blockView(block));
        }
        return json({ data, next: height > 0 ? String(height) : null });
      }),
    ),
    route(routes.block, async ({ params }) =>
      json(blockView(await finalBlock(node, params.block))),
    ),
    route(routes.blockTransactions, ({ params, query: { id, cursor = '0', limit } }) =>
      lists(async () => {
        const { items } = (await finalBlock(node, params.block)).block;
        const all = transactionsIn(items).map((one) => ({
          ...one,
          id: transactionId(one.transaction),
        }));
        const hasId = (one: (typeof all)[number]): boolean =>
          hex(one.id) === id ||
          one.transaction.actions.some((action) => actionView(action).decision === id);
        const matching = id === undefined ? all : all.filter(hasId);
        const end = Number(cursor) + limit;
        const views = matching
          .slice(Number(cursor), end)
          .map(async ({ id: own, transaction: { account, actions } }) => {
            const indexed = await node.indexedTransaction(own);
            const outcome = indexed && { failure: indexed.charge?.failure ?? null };
            return {
              id: hex(own),
              account: hex(account),
              ...outcome,
              actions: actions.map(actionView),
            };
          });
        return json({
          data: await Promise.all(views),
          next: end < matching.length ? `${end}` : null,
        });
      }),
    ),
    route(routes.header, async ({ params }) => {
      const header = await finalHeader(node, params.block);
      return json(headerView(header), 200, params.block === 'final' ? {} : forever);
    }),
  ];
}

/** @param lowest - The lowest height that the block could have. */
function unknownBlock({ history }: AnwansiNode, block: string, lowest: number): Error {
  return lowest > 0 && lowest < history.start()
    ? new HistoryError(`block ${block}`, history.start())
    : new ApiServerError({ code: 'API_BLOCK_UNKNOWN', block });
}

async function heightOf(node: AnwansiNode, block: string): Promise<number> {
  if (block === 'final') return node.state().final.header.height;
  const height = block.length === 64 ? await node.heightOf(unhex(block)!) : Number(block);
  if (height === null) throw unknownBlock(node, block, 1);
  return height;
}

async function finalBlock(node: AnwansiNode, block: string): Promise<FinalBlock> {
  const height = await heightOf(node, block);
  const found = height === 0 ? null : await node.block(height);
  if (found === null) throw unknownBlock(node, block, height);
  return found;
}

async function finalHeader(node: AnwansiNode, block: string): Promise<Header> {
  const { header } = node.state().final;
  if (block === 'final') return header;
  const first = genesisHeader(node.rules.genesis);
  if (block === '0' || block === headerView(first).hash) return first;
  return (await finalBlock(node, block)).block.header;
}

function stateRoute({ node, stateProof }: ApiDeps): Route {
  return route(routes.state, async ({ params, query }) => {
    const key = unhex(params.key)!;
    if (query.proof === 'false') return json({ ...stateEntry(node, key), ...finalFreshness(node) });
    return bytesResponse(await stateProof(key), cborType);
  });
}

// Conversion of headers, blocks and state entries to JSON.

export function headerView(header: Header): HeaderView {
  const { height, view, epoch, proposer, timeMs } = header;
  return {
    height,
    hash: hex(headerHash(header)),
    parent: hex(header.parent),
    view,
    epoch,
    proposer,
    time: new Date(timeMs).toISOString(),
    timeMs,
    beacon: hex(header.beacon),
    itemsRoot: hex(header.itemsRoot),
    historyRoot: hex(header.historyRoot),
    stateRoot: hex(header.stateRoot),
    seatSetHash: hex(header.seatSetHash),
    ...(header.version === undefined ? {} : { version: header.version }),
  };
}

export function blockView({ block, certificate }: FinalBlock): BlockView {
  return {
    header: headerView(block.header),
    signers: certificate === null ? null : [...certificate.seats],
    items: block.items.map(itemView),
  };
}

/** What an item is about. Only jobs and statements have more than a kind. */
function itemView(encoded: Uint8Array): BlockView['items'][number] {
  const item = tryDecode(blockItemCodec, encoded);
  const bytes = encoded.length;
  if (item?.kind === 'statement') {
    const { kind, job, seat, lane } = item.signed.statement;
    return { kind, job: hex(job), seat, lane, bytes };
  }
  const job = item?.kind === 'job' ? hex(jobId(item.signed.job)) : null;
  return { kind: item?.kind ?? 'unknown', job, seat: null, lane: null, bytes };
}

/** The entry of the final state under a key. */
export function stateEntry(node: AnwansiNode, key: Uint8Array): StateEntry {
  const { map, header } = node.state().final;
  const value = mapGet(map, key);
  return {
    key: hex(key),
    value: value === null ? null : hex(value),
    height: header.height,
    stateRoot: hex(header.stateRoot),
  };
}
