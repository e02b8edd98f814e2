/** The name of a route, `PEER/TARGET`: a node that is reached through a relay (`relay.ts`). */

export const isRoute = (peer: string): boolean => peer.includes('/');

/** The node that answers for a peer or a route. */
export const targetOf = (peer: string): string => peer.slice(peer.indexOf('/') + 1);

/** The connected peer that a route goes through. */
export const relayOf = (route: string): string => route.slice(0, route.indexOf('/'));
