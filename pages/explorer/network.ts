/** Polls the node that served this page while the page is visible, and shares what it reports with all components. */
import { useEffect, useState } from 'preact/hooks';
import type { NameView } from '../../node/api-schema/name-view.ts';
import { wait } from '../../node/base/async.ts';
import { ApiError, type BlockView, type Status } from '../../node/client/http/http.ts';
import { declaredNames } from '../../node/client/http/names.ts';
import { transportOf } from '../../node/client/http/transport.ts';
import { tableEndpoints } from '../../node/client/tables/endpoints.ts';
import { clientOf, type NodeAccess } from './access.ts';
import { failureText } from './labels.ts';

/** Milliseconds between polls: about one block time. */
const pollMs = 1_000;
const namePollCount = 10;
const blockCount = 48;

/** The token and the reader's trust file are kept in this tab only. */
export const storageKeys = {
  token: 'anwansi-token',
  trust: 'anwansi-trust',
  trustName: 'anwansi-trust-name',
} as const;

export const access: NodeAccess = {
  url: location.origin,
  token: sessionStorage.getItem(storageKeys.token),
  trust: sessionStorage.getItem(storageKeys.trust),
};
export const node = clientOf(access);
export const transport = transportOf(node);
export const ask = tableEndpoints(node);

export type NetworkState = {
  readonly status: Status | null;
  /** The latest final blocks, highest first. */
  readonly blocks: readonly BlockView[];
  readonly names: readonly NameView[];
  /** Changes with each block that has content, and when the node is back. Lists are then fetched again. */
  readonly news: number;
  /** The node requires a token, or has rejected the current one. */
  readonly isRefused: boolean;
  /** Why the node cannot be reached. */
  readonly lost: string | null;
};

let state: NetworkState = {
  status: null,
  blocks: [],
  names: [],
  news: 0,
  isRefused: false,
  lost: null,
};
const listeners = new Set<(state: NetworkState) => void>();

function update(changes: Partial<NetworkState>): void {
  state = { ...state, ...changes };
  for (const listener of listeners) listener(state);
}

export function useNetwork(): NetworkState {
  const [, setState] = useState(state);
  useEffect(() => {
    listeners.add(setState);
    setState(state);
    return () => void listeners.delete(setState);
  }, []);
  return state;
}

export async function followNetwork(): Promise<void> {
  for (let polls = 0; !state.isRefused; await wait(pollMs)) {
    if (document.hidden) continue;
    try {
      const status = await node.status();
      const known = state.blocks[0]?.header.height ?? 0;
      const limit = Math.min(blockCount, status.final.height - known);
      const { data: added } =
        limit > 0 ? await node.blocks({ cursor: `${status.final.height}`, limit }) : { data: [] };
      const hasNews = state.lost !== null || added.some(({ items }) => items.length > 0);
      const names = polls++ % namePollCount === 0 ? await declaredNames(node) : state.names;
      const blocks = [...added, ...state.blocks].slice(0, blockCount);
      update({ status, blocks, names, news: state.news + Number(hasNews), lost: null });
    } catch (error) {
      const isRefused = error instanceof ApiError && error.code === 'API_UNAUTHORIZED';
      // Without the token, the page may at least get read access.
      if (isRefused) sessionStorage.removeItem(storageKeys.token);
      update(isRefused ? { isRefused } : { lost: failureText(error) });
    }
  }
}
