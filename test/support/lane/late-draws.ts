/** Simulates liars with a third of the seats, who withhold their commits until a beacon favors them. */

import { hex } from '../../../protocol/bytes.ts';
import { leaderOf } from '../../../protocol/consensus/seats.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { draftBlock } from '../../../protocol/ledger/transition.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { ratio } from '../../../protocol/ratio.ts';
import { type Audit, auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { beaconInput, nextBeacon } from '../../../protocol/sampling/beacon.ts';
import { drawSeats } from '../../../protocol/sampling/draw.ts';
import { planFor, waveSize, waveTable } from '../../../protocol/sampling/plan.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { hiddenWorld, type LedgerWorld, smallProgram } from '../ledger/world.ts';

export type LateDraws = {
  readonly version: number;
  readonly seed: number;
  readonly seats: number;
  readonly lossExponent: number;
  /** The number of blocks that liars wait in each wave. */
  readonly attemptsMax: number;
};

/** One possible outcome of a wave: its probability, and the liars' chance of winning from there. */
type WaveEnd = { readonly chance: number; readonly value: number };

const stepMs = 250;
const waveCount = 7;

/** The expected value of `tries` draws, if each must be taken or passed up before the next is seen. */
function stopped(ends: readonly WaveEnd[], tries: number): number {
  let worth = 0;
  for (let left = tries; left > 0; ) {
    const better = ends.filter(({ chance, value }) => chance > 0 && value > worth);
    if (better.length === 0) break;
    const all = better.reduce((sum, end) => sum + end.chance, 0);
    const chance = Math.min(1 - 1e-15, all);
    const mean = better.reduce((sum, end) => sum + end.chance * end.value, 0) / chance;
    const least = Math.min(...better.map(({ value }) => value));
    // The same outcomes remain worth taking until the expected value exceeds the lowest of them.
    const needed =
      mean <= least * (1 + 1e-12)
        ? left
        : Math.log1p(-(least - worth) / (mean - worth)) / Math.log1p(-chance);
    const steps = Math.min(left, Math.max(1, Math.ceil(needed)));
    worth += (mean - worth) * -Math.expm1(steps * Math.log1p(-chance));
    left -= steps;
  }
  return worth;
}

/**
 * The liars' chance to win a lane, by its numbers of liars and honest seats, with `choices` beacons a
 * wave.
 */
function laneWorth({ version, seats, lossExponent }: LateDraws, choices: number) {
  const adversarial = faultyMax(seats);
  const plan = planFor({ seats, adversarial, lossExponent, skippedViews: 0 });
  const tables = Array.from({ length: waveCount }, (_, wave) =>
    waveTable({
      ...plan,
      loss: ratio(1n, 10n ** BigInt(lossExponent)),
      skippedViews: Array<number>(featuresOf(version).fixedOrder ? 1 : wave + 1).fill(0),
    }),
  );
  const sizeOf = (wave: number, bad: number, good: number): number => {
    const standing = { votes: Math.max(bad, good), others: Math.min(bad, good), wave };
    return Math.min(seats - bad - good, waveSize(tables[wave]!, standing));
  };
  const endsOf = (wave: number, bad: number, good: number): readonly WaveEnd[] => {
    const [{ needed }, size] = [tables[wave]!, sizeOf(wave, bad, good)];
    // Indexed by this wave's liars so far: the probabilities that the lie is not yet, or is,
    // acceptable.
    let paths = [[1, 0]];
    for (let step = 0; step < size; step++) {
      const next = Array.from({ length: step + 2 }, () => [0, 0]);
      for (const [more, pair] of paths.entries()) {
        const [b, g] = [bad + more, good + step - more];
        const p = Math.max(0, adversarial - b) / (seats - b - g);
        for (const ripe of [0, 1]) {
          next[more + 1]![ripe || b + 1 >= needed(g) ? 1 : 0]! += pair[ripe]! * p;
          if (g + 1 < needed(b)) next[more]![ripe]! += pair[ripe]! * (1 - p);
        }
      }
      paths = next;
    }
    // Only a liar in this wave can delay the next wave.
    return paths.flatMap(([open = 0, won = 0], more) => [
      { chance: won, value: 1 },
      {
        chance: open,
        value: open > 1e-18 && more > 0 ? worth(wave + 1, bad + more, good + size - more) : 0,
      },
    ]);
  };
  const known = new Map<string, number>();
  const worth = (wave: number, bad: number, good: number): number => {
    if (wave >= waveCount) return 0;
    const name = `${wave}/${bad}/${good}`;
    if (!known.has(name)) known.set(name, stopped(endsOf(wave, bad, good), choices));
    return known.get(name)!;
  };
  return { plan, tables, sizeOf, endsOf, worth };
}

/** Appends an empty block that is only drafted, not applied, and drops the previous state. */
function idle(world: LedgerWorld): void {
  const { tip, rules } = world;
  const { chain } = draftBlock(tip, world.seal(rules, tip.header.view + 1, stepMs), [], rules);
  world.chains.splice(-1, 1, { header: tip.header, hash: tip.hash } as never, chain);
  world.bodies.push([]);
  world.ended.push([]);
}

/** The beacon after the next one, if liars lead both views. Otherwise they cannot predict it. */
function foreseen(world: LedgerWorld, liars: number): Uint8Array | null {
  const { view: last, beacon } = world.tip.header;
  const views = [last + 1, last + 2];
  const leader = (view: number) =>
    leaderOf({ ...world.rules, view, seats: world.rules.seats.length });
  if (views.some((view) => leader(view) >= liars)) return null;
  return views.reduce((parentBeacon: Uint8Array, view) => {
    const { output } = world.keys.seat(leader(view)).vrfProve(beaconInput(parentBeacon, 0, view));
    return nextBeacon({ parentBeacon, epoch: 0, view, output });
  }, beacon);
}

/**
 * Runs one job on the real ledger, and audits its receipt. The liars attack the lane in which they have
 * the most seats. They use the same strategy under all rules, as if each wave had its own permutation.
 */
export function playLateDraws(play: LateDraws): {
  readonly isWrong: boolean;
  /** The number of blocks in which liars withheld their commits. */
  readonly waited: number;
  readonly audit: Audit;
} {
  const { version, seed, seats, lossExponent, attemptsMax } = play;
  const liars = faultyMax(seats);
  const pairs = (blocks: number): number => Math.floor(blocks * (liars / seats) ** 2);
  const { plan, tables, sizeOf, endsOf, worth } = laneWorth(play, pairs(attemptsMax));
  const world = hiddenWorld(seats, seed, { version });
  const claimOf = world.claimOf.bind(world);
  const claims = new Map<string, ReturnType<typeof claimOf>>();
  world.claimOf = (...given) => {
    const name = `${given[2]}/${given[5]}`;
    return claims.get(name) ?? claims.set(name, claimOf(...given)).get(name)!;
  };
  const say = (who: (seat: number, lane: number) => boolean): void => {
    // Under rules 4 the statements of many seats fill several blocks.
    for (let [blocks, isFull] = [0, true]; isFull && blocks < 32; blocks++) {
      const due = world.due().filter(({ statement }) => who(statement.seat, statement.lane));
      const items = due.map((signed) => ({ kind: 'statement', signed }) as const);
      isFull = world.block(items, { stepMs }).some(({ code }) => code === 'BLOCK_FULL');
    }
  };
  // An item with a declared time of 10 s adds 80 blocks to the commit window.
  const items = (Math.ceil(attemptsMax / 80) + 12) * plan.lanesMax;
  const signed = world.job(smallProgram, {
    ...{ input: { kind: 'generated', items }, subtasks: plan.lanesMax },
    ...{ slowItemMs: 10_000, lossExponent },
  });
  const id = jobId(signed.job);
  world.block([{ kind: 'job', signed }], { stepMs });
  world.block([], { stepMs });
  const laneOf = (lane: number) => laneEntry(new StateCursor(world.tip.map), id, lane).get();
  const badOf = (lane: number) => laneOf(lane)!.slots.filter(({ seat }) => seat < liars).length;
  const lanes = Array.from({ length: plan.lanesMax }, (_, lane) => lane);
  const target = lanes.sort((a, b) => badOf(b) - badOf(a))[0]!;
  say((_, lane) => lane !== target);
  for (let seat = 0; seat < liars; seat++) world.roles.set(seat, 'lie');

  let waited = 0;
  for (let round = 0; round < 64 && laneOf(target)?.outcome === 'open'; round++) {
    const { slots, waves } = laneOf(target)!;
    const [wave, bad] = [waves.length, badOf(target)];
    const [good, used] = [slots.length - bad, new Set(slots.map(({ seat }) => seat))];
    const valueAt = (beacon: Uint8Array): number => {
      const height = world.tip.header.height + 1;
      const order = drawSeats({ network: world.rules.network, height, wave, beacon, seats });
      let [b, g, isWon, isLost] = [bad, good, false, false];
      for (const seat of order.filter((one) => !used.has(one)).slice(0, sizeOf(wave, bad, good)))
        if (seat < liars) isWon = ++b >= tables[wave]!.needed(g) || isWon;
        else isLost = ++g >= tables[wave]!.needed(b) || isLost;
      return isLost || b === bad ? 0 : isWon ? 1 : worth(wave + 1, b, g);
    };
    say((seat) => seat >= liars);
    const isDecided =
      wave >= waveCount || bad >= tables[wave - 1]!.needed(good) || worth(wave, bad, good) === 0;
    const ends = isDecided ? [] : endsOf(wave, bad, good);
    for (let left = attemptsMax; !isDecided && left > 0; left--) {
      if (laneOf(target)?.outcome !== 'open') break;
      const beacon = foreseen(world, liars);
      const value = beacon === null ? 0 : valueAt(beacon);
      if (value > 0 && value >= stopped(ends, pairs(left))) break;
      idle(world);
      waited += 1;
    }
    // Order the withheld commits, and the names that honest seats send after seeing them (R75).
    say(() => true);
    if (world.record(id)!.ended === null) world.block([], { stepMs });
  }

  const accepted = world.record(id)!.lanes[target]!.claim!.valueCid!;
  const lie = claims.get(`${target}/value`)?.claim.valueCid ?? null;
  const pieces = world.pieces(id);
  const statementHeights = pieces.statementHeights.filter((at) => world.bodies[at]!.length > 0);
  const bytes = receiptCodec.encode(issueReceipt({ ...pieces, statementHeights }));
  const trust = checkpointOf(world.genesis, { ...devPolicy, loss: `1e-${lossExponent}` });
  const audit = auditReceipt(bytes, trust, { suite: world.keys.suite });
  return { isWrong: lie !== null && hex(accepted) === hex(lie), waited, audit };
}
