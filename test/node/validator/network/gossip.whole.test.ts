// Goal: a message reaches every honest peer that is connected to an honest peer, even if some peers are
// silent and some links are missing. No peer is sent more than its mesh needs.
// Method: property tests of the mesh parameters; real hosts on loopback, some of which forward nothing.
// The control is a host that is connected only to silent peers.
import { gossipsub } from '@chainsafe/libp2p-gossipsub';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { gossipOptions, meshShape } from '../../../../node/validator/network/gossip/gossip.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { ignore } from '../../../../protocol/errors.ts';
import { eventually, hears, listen } from '../interfaces/network.ts';
import { names, ours } from './hosts.ts';

describe('the mesh parameters', () => {
  test("meet the library's constraints, and the degree never shrinks as peers join", () => {
    fc.assert(
      fc.property(fc.nat(300), fc.nat(300), (a, b) => {
        const { D, Dlo, Dhi, Dout, Dscore, Dlazy } = meshShape(a);
        expect(Dlo <= D && D < Dhi && Dscore <= D && Dlazy > 0).toBe(true);
        expect(Dout > 0 && Dout < Dlo && 2 * Dout <= D).toBe(true);
        if (a <= b) expect(D).toBeLessThanOrEqual(meshShape(b).D);
      }),
    );
    expect([3, 12, 16, 17, 64, 65].map((peers) => meshShape(peers).D)).toEqual([3, 3, 3, 4, 4, 6]);
  });

  test('are passed to the library with flooding off, unlike its defaults', () => {
    const options = gossipOptions(names);
    expect(options).toMatchObject({ ...meshShape(0), floodPublish: false });
    const components = { logger: { forComponent: () => Object.assign(() => undefined, {}) } };
    const { opts } = gossipsub()(components as never) as unknown as {
      opts: { D: number; floodPublish: boolean };
    };
    expect([opts.D, opts.floodPublish], 'what a host without them does').toEqual([6, true]);
  });
});

test("gossip survives silent peers and missing links, unless all of a host's peers are silent", async () => {
  const deaf: NetworkHandlers['judge'] = () => ignore('TEST_SILENT');
  const count = 9;
  const silent = [1, 4];
  const lone = count;
  const hosts = await Promise.all(Array.from({ length: count + 1 }, (_, i) => ours(`mesh ${i}`)));
  const ears = hosts.map((one, i) => listen(one, silent.includes(i) ? { judge: deaf } : {}));
  await Promise.all(ears.map(({ network, handlers }) => network.start(handlers)));
  // Each host is connected to all others except those whose index differs by three. The last host is
  // connected only to the silent ones.
  const linked = (a: number, b: number): boolean => (b === lone ? silent.includes(a) : b - a !== 3);
  const links = hosts.flatMap((one, a) =>
    hosts.flatMap((other, b) => (a < b && linked(a, b) ? [[one, other] as const] : [])),
  );
  await Promise.all(links.map(([one, other]) => one.dial(other.addresses()[0]!)));
  await eventually('the links are there', () =>
    links.every(([one, other]) => one.peers().includes(other.self)),
  );
  const honest = ears.filter((_, i) => !silent.includes(i) && i !== lone);
  for (const [round, from] of [0, 8].entries()) {
    const message = utf8(`round ${round}`);
    const announce = (): void => hosts[from]!.publish('votes', message);
    announce();
    const timer = setInterval(announce, 400);
    try {
      await eventually('all honest ones hear', () =>
        honest.every((ear) => ear.network === hosts[from] || hears(ear, 'votes', message)),
      );
    } finally {
      clearInterval(timer);
    }
    expect(hears(ears[lone]!, 'votes', message), 'the twin').toBe(false);
  }
  // A heartbeat prunes the surplus peers that were grafted at the same time.
  await eventually('no mesh is larger than it need be', () =>
    hosts.every((one) => one.mesh('votes').length <= meshShape(count).Dhi),
  );
  expect(hosts[0]!.peers().length).toBeGreaterThan(meshShape(count).Dhi);
});
