/** A simulated internet with NAT routers, in network namespaces that are removed when the test ends. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';

const translation = (forward: string): string => `table ip nat {
  chain outwards { type nat hook postrouting priority 100; oifname "wan" masquerade; }
  chain inwards { type nat hook prerouting priority -100; ${forward} }
}`;

/** The routers need iproute2, nftables and permission to create namespaces. */
export const lacksRouters =
  spawnSync('unshare', [
    '--net',
    'sh',
    '-c',
    'ip link add cable type bridge && nft "$0"',
    translation(''),
  ]).status !== 0;

/** The command prefix that runs a command on a machine. */
export type Wrapper = readonly string[];

export type Internet = {
  /** A machine with the address 192.0.2.N. */
  readonly server: (n: number) => Promise<Wrapper>;
  /**
   * A machine with the address 192.168.1.2, behind a router with the address 192.0.2.N.
   * @param forwarded - A port of the router, and the machine's port to which it is forwarded.
   */
  readonly home: (
    n: number,
    forwarded?: readonly [outer: number, inner: number],
  ) => Promise<Wrapper>;
  readonly remove: () => void;
};

export async function openInternet(): Promise<Internet> {
  const holders: ChildProcess[] = [];
  /**
   * A namespace exists as long as it has a process. This process exits when its standard input closes.
   */
  const space = async () => {
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'ip link set lo up && echo && exec cat']);
    holders.push(holder);
    await once(holder.stdout, 'data');
    const wrapper = ['nsenter', `--net=/proc/${holder.pid}/ns/net`];
    const run = (...lines: readonly string[]) =>
      execFileSync(wrapper[0]!, [wrapper[1]!, 'sh', '-ec', lines.join('\n')]);
    return { pid: holder.pid!, wrapper, run };
  };
  const hub = await space();
  hub.run('ip link add cable up type bridge');
  const server = async (n: number) => {
    const one = await space();
    hub.run(`ip link add port${n} up master cable type veth peer name wan netns ${one.pid}`);
    one.run(`ip address add 192.0.2.${n}/24 dev wan`, 'ip link set wan up');
    return one;
  };
  return {
    server: async (n) => (await server(n)).wrapper,
    home: async (n, ports) => {
      const [router, machine] = [await server(n), await space()];
      const forward =
        ports && `iifname "wan" tcp dport ${ports[0]} dnat to 192.168.1.2:${ports[1]};`;
      router.run(
        `ip link add lan up type veth peer name lan netns ${machine.pid}`,
        'ip address add 192.168.1.1/24 dev lan',
        'echo 1 > /proc/sys/net/ipv4/ip_forward',
        `nft '${translation(forward ?? '')}'`,
      );
      machine.run(
        'ip address add 192.168.1.2/24 dev lan',
        'ip link set lan up',
        'ip route add default via 192.168.1.1',
      );
      return machine.wrapper;
    },
    remove: () => {
      for (const holder of holders) holder.stdin!.end();
    },
  };
}
