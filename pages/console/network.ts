/** Polls a network through the node that served this page, while the page is visible. */

import type { NameView } from '../../node/api-schema/name-view.ts';
import { wait } from '../../node/base/async.ts';
import {
  ApiError,
  type BlockView,
  type Client,
  createClient,
  type DissentView,
  type EpochView,
  type JobView,
  type Status,
} from '../../node/client/http/http.ts';
import { declaredNames } from '../../node/client/http/names.ts';
import { isDevGenesis } from '../../protocol/receipt/trust/trust.ts';
import { failureText } from './labels.ts';

/** An update about the network. */
export type NetworkChange =
  | { readonly kind: 'status'; readonly status: Status }
  | { readonly kind: 'epoch'; readonly epoch: EpochView }
  | { readonly kind: 'dissent'; readonly dissent: DissentView }
  | { readonly kind: 'names'; readonly names: readonly NameView[] }
  /** The latest final blocks, highest first. */
  | { readonly kind: 'blocks'; readonly blocks: readonly BlockView[] }
  /** The latest jobs, newest first. */
  | { readonly kind: 'jobs'; readonly jobs: readonly JobView[] }
  | { readonly kind: 'network'; readonly isDev: boolean; readonly rules: number }
  /** The node requires a token, or rejected the current one. */
  | { readonly kind: 'refused' }
  | { readonly kind: 'lost'; readonly reason: string };

/** How a worker reaches the same node. */
export type NodeAccess = { readonly url: string; readonly token: string | null };

export type WatchedNetwork = {
  readonly access: NodeAccess;
  readonly node: Client;
  readonly watch: (listener: (change: NetworkChange) => void) => void;
  /** Polls immediately, for example after a job was submitted. */
  readonly look: () => void;
};

/** Milliseconds between polls: about one block time. */
const pollMs = 1_000;
/** Number of polls after which jobs are fetched even if no block has mentioned one. */
const quietPolls = 10;
const blockCount = 8;
const jobCount = 20;

export function watchNetwork(token: string | null): WatchedNetwork {
  const access = { url: location.origin, token };
  const node = clientOf(access);
  let wake = (): void => undefined;
  return {
    access,
    node,
    watch: (listener) => void follow(node, listener, (next) => (wake = next)),
    look: () => wake(),
  };
}

export function clientOf({ url, token }: NodeAccess): Client {
  return createClient({ url, ...(token === null ? {} : { token }) });
}

async function follow(
  node: Client,
  emit: (change: NetworkChange) => void,
  waking: (wake: () => void) => void,
): Promise<never> {
  let height = -1;
  let polls = 0;
  let hasEpochs = true;
  let rules: number | null = null;
  for (;;) {
    await visible();
    const { promise: woken, resolve } = Promise.withResolvers<void>();
    waking(resolve);
    try {
      const status = await node.status();
      emit({ kind: 'status', status });
      if (rules === null || (status.rules ?? rules) !== rules) {
        const genesis = await node.genesis();
        rules = status.rules ?? genesis.version;
        emit({ kind: 'network', isDev: isDevGenesis(genesis), rules });
      }
      let hasNews = polls % quietPolls === 0;
      if (status.final.height !== height) {
        const { data: blocks } = await node.blocks({ limit: blockCount });
        hasNews ||= blocks.some(({ header, items }) => header.height > height && items.length > 0);
        height = status.final.height;
        emit({ kind: 'blocks', blocks });
        if (hasEpochs) {
          const epoch = await node.epoch();
          hasEpochs = epoch.ends !== null;
          emit({ kind: 'epoch', epoch });
        }
      }
      if (hasNews) emit({ kind: 'jobs', jobs: (await node.jobs({ limit: jobCount })).data });
      if (hasNews) emit({ kind: 'dissent', dissent: await node.dissent() });
      if (polls % quietPolls === 0) emit({ kind: 'names', names: await declaredNames(node) });
      polls += 1;
    } catch (error) {
      const isRefused = error instanceof ApiError && error.code === 'API_UNAUTHORIZED';
      emit(isRefused ? { kind: 'refused' } : { kind: 'lost', reason: failureText(error) });
    }
    const isWoken = await Promise.race([wait(pollMs).then(() => false), woken.then(() => true)]);
    if (isWoken) polls = 0;
  }
}

/** Resolves when this tab is visible. A hidden tab does not poll. */
async function visible(): Promise<void> {
  while (document.hidden)
    await new Promise((resolve) =>
      document.addEventListener('visibilitychange', resolve, { once: true }),
    );
}
