/** Limits the sockets of a server, so that one address cannot keep all others out. */
import { isIPv6, type Socket, SocketAddress } from 'node:net';

export type SocketSlots = {
  /** Returns the socket that was destroyed to make room, which may be the new one. */
  readonly add: (socket: Socket) => Socket | undefined;
  readonly remove: (socket: Socket) => void;
};

/** A full server closes the newest socket of the address that has the most. A proxy can use all slots. */
export function socketSlots(countMax: number): SocketSlots {
  const addresses = new Map<Socket, string>();
  const groups = new Map<string, Socket[]>();
  const remove = (socket: Socket): void => {
    const address = addresses.get(socket)!;
    if (!addresses.delete(socket)) return;
    const group = groups.get(address)!;
    group.splice(group.lastIndexOf(socket), 1);
    if (group.length === 0) groups.delete(address);
  };
  const add = (socket: Socket): Socket | undefined => {
    const address = hostPrefix(socket.remoteAddress ?? '');
    let fullest = groups.get(address) ?? [];
    fullest.push(socket);
    groups.set(address, fullest);
    addresses.set(socket, address);
    socket.once('close', () => remove(socket));
    if (addresses.size <= countMax) return undefined;
    for (const group of groups.values()) if (group.length > fullest.length) fullest = group;
    const surplus = fullest.at(-1)!;
    remove(surplus);
    return surplus.destroy();
  };
  return { add, remove };
}

/** An IPv4 address, or the first 64 bits of an IPv6 address, since one host has all of those. */
export function hostPrefix(text: string): string {
  if (!isIPv6(text)) return text;
  const { address } = new SocketAddress({ address: text, family: 'ipv6' });
  if (address.includes('.')) return address.slice(address.lastIndexOf(':') + 1);
  const zeros = ':0'.repeat(9 - address.split(':').length);
  return address.replace('::', `${zeros}:`).split(':', 4).join(':');
}
