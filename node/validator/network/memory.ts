/** Connects the nodes of one process directly, without sockets, encryption or relaying. */
import { abortable, immediate } from '../../base/async.ts';
import type { Network, NetworkHandlers } from '../../base/interfaces.ts';
import { NetworkError } from './error.ts';

/** Every started member is a peer of all others. Members share the bytes, so none may change them. */
export function memoryNetworks(count: number): Network[] {
  const started = new Map<string, NetworkHandlers>();
  return Array.from({ length: count }, (_, at) => member(`node-${at}`, started));
}

function member(self: string, started: Map<string, NetworkHandlers>): Network {
  let stopping = new AbortController();
  const tellMembers = (): void => {
    for (const { reviewPeers } of started.values()) reviewPeers?.();
  };
  return {
    self,
    start: async (handlers) => {
      stopping = new AbortController();
      started.set(self, handlers);
      tellMembers();
    },
    stop: async () => {
      started.delete(self);
      stopping.abort();
      tellMembers();
    },
    peers: () => (started.has(self) ? [...started.keys()].filter((peer) => peer !== self) : []),
    publish: (topic, bytes) => {
      if (!started.has(self)) return;
      setImmediate(() => {
        for (const [peer, { judge, heard }] of started)
          if (peer !== self && judge(topic, bytes, self).verdict === 'accept')
            heard(topic, bytes, self);
      });
    },
    send: (peer, bytes) => {
      if (!started.has(self) || started.get(peer)?.received === undefined) return false;
      setImmediate(() => started.get(peer)?.received?.(bytes, self));
      return true;
    },
    request: async (peer, protocol, body, signal, bytesMax = Number.POSITIVE_INFINITY) => {
      await immediate();
      const stopped = (): Error => new NetworkError({ code: 'NETWORK_STOPPED' });
      const late = (): Error =>
        new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing: protocol });
      if (!started.has(self)) throw stopped();
      if (signal.aborted) throw late();
      const handlers = started.get(peer);
      if (handlers === undefined) throw new NetworkError({ code: 'NETWORK_PEER_UNKNOWN', peer });
      const answering = handlers.answer(protocol, body, self).catch((cause: { code?: string }) => {
        const reason = cause.code ?? 'the request failed';
        throw new NetworkError({ code: 'NETWORK_REFUSED', peer, reason }, cause);
      });
      const ended = AbortSignal.any([signal, stopping.signal]);
      const response = await abortable(answering, ended, () =>
        signal.aborted ? late() : stopped(),
      );
      if (response.length > bytesMax)
        throw new NetworkError({ code: 'NETWORK_TOO_LARGE', peer, what: 'response', bytesMax });
      return response;
    },
  };
}
