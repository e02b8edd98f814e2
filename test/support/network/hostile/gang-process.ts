/**
 * The process of the hostile peers. Its argument is an `AttackPlan` as JSON. Once a second, it sends its
 * parent the number of writes of each attack.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { wait } from '../../../../node/base/async.ts';
import { chance } from '../../../simulation/random.ts';
import { type Attack, attacks, type Turn } from './attacks.ts';
import {
  type AttackPlan,
  type Gang,
  type HostilePeer,
  hostilePeer,
  hostilePeerCount,
} from './peer.ts';

/** The time for getting through to a validator, and the most calls of an attack in one turn. */
const connectMsMax = 10_000;
const callCountMax = 400;
const openingMs = 8_000;

const plan = JSON.parse(process.argv[2]!) as AttackPlan;
const endMs = performance.now() + plan.durationMs;
const counts: Record<string, number> = {};
/** The groups of the first peers. Each validator has a peer that replays to it. */
const groups = [
  ...plan.ports.map(() => 'replay' as const),
  'crowd',
  'excess',
  'crowd',
  'excess',
] as const;

const trap = createServer((socket) => {
  socket.on('error', () => undefined).resume();
  socket.setTimeout(connectMsMax, () => socket.destroy());
}).listen(0, '127.0.0.1');
await once(trap, 'listening');

const gang: Gang = {
  ...plan,
  trapPort: (trap.address() as AddressInfo).port,
  recorded: new Map(),
  count: (what) => {
    counts[what] = (counts[what] ?? 0) + 1;
  },
};

/** Deals the attacks of a group in a seeded order, each once before any is repeated. */
function dealer(group: Attack['group']): () => Attack | undefined {
  const random = chance(plan.seed, group);
  const all = attacks.filter((one) => one.group === group && new RegExp(plan.only).test(one.name));
  const deck: Attack[] = [];
  return () => {
    if (deck.length === 0) {
      const missed = all.filter(({ name }) => !(name in counts));
      deck.push(...(missed.length > 0 ? missed : all));
    }
    return deck.splice(random.below(deck.length), 1)[0];
  };
}

async function takeTurn(peer: HostilePeer, { name, durationMs, run }: Attack): Promise<void> {
  let overMs = performance.now() + connectMsMax;
  let hasSent = false;
  const turn: Turn = {
    isOver: () => performance.now() > Math.min(overMs, endMs),
    send: (channel, bytes, pieceBytes) => {
      if (channel.isOpen()) {
        if (!hasSent) overMs = performance.now() + durationMs;
        hasSent = true;
        gang.count(name);
      }
      return channel.write(bytes, pieceBytes);
    },
  };
  for (let calls = 0; calls < callCountMax && !turn.isOver(); calls++)
    await run(peer, turn).catch((error: unknown) => {
      gang.count(`(failed: ${String(error).slice(0, 60)})`);
      return wait(20);
    });
  peer.leave();
}

async function runPeer(index: number): Promise<void> {
  const peer = hostilePeer(gang, index);
  const group = groups[index] ?? 'turns';
  while (performance.now() < endMs) {
    const attack = dealers.get(group)!();
    if (attack === undefined) return;
    peer.target = group === 'replay' ? index : peer.random.below(plan.ports.length);
    await takeTurn(peer, attack);
  }
}

process.on('disconnect', () => process.exit());
setInterval(() => process.send!(counts), 1_000);
// The trap keeps its port until the validators, which dial it, have been stopped.
setTimeout(() => process.exit(), plan.durationMs + 600_000);
const dealers = new Map(attacks.map(({ group }) => [group, dealer(group)]));
// Among 16 peers, none gets enough time to reach its own limits. So each excess first has a validator to itself.
await Promise.all(
  attacks
    .filter(({ group, name }) => group === 'excess' && new RegExp(plan.only).test(name))
    .map((attack, at) => {
      const peer = hostilePeer(gang, at);
      peer.target = at % plan.ports.length;
      return takeTurn(peer, { ...attack, durationMs: openingMs });
    }),
);
await Promise.all(Array.from({ length: hostilePeerCount }, (_, index) => runPeer(index)));
