/** Writes a rewritten function body with fuel charges, call depth and canonical NaNs. */
import { mark } from '../assert.ts';
import type { CallPlan } from './call-graph.ts';
import { event, eventStride, type SmallLoop, type Walk } from './operand-stack.ts';
import type { ParsedModule } from './parse.ts';
import { emitNan, giveBack, one, subtract } from './snippets.ts';
import type { Writer } from './writer.ts';

/** The indexes of what the rewriter adds to the module, and its analysis of all functions. */
export type Scheme = {
  readonly plan: CallPlan;
  readonly fuelGlobal: number;
  readonly depthGlobal: number;
  readonly growFunction: number;
  /** Index of the raw clone of a prepaid function that the host can call; otherwise -1. */
  readonly clones: Int32Array;
  /** Functions below this index belong to the host, which may call back. */
  readonly importedFunctions: number;
  /** Size in bytes of the largest loop that is unrolled. */
  readonly unrolledBytes: number;
  /** Returns the index of a type that has no parameters and the same results as `type`. */
  readonly resultsType: (type: number) => number;
};

/** Where a function keeps its fuel while it runs, if it charges any. */
type Mode = 'raw' | 'global' | 'local';

type Emission = {
  readonly out: Writer;
  readonly walk: Walk;
  readonly scheme: Scheme;
  readonly mode: Mode;
  /** Depth units that the function uses; 0 if it does not track depth. */
  readonly weight: number;
  /** Indexes of the added locals: fuel, a length, the depth, and one NaN for each shape. */
  readonly fuel: number;
  readonly length: number;
  readonly depth: number;
  /** Whether it may call a host function, directly or through a table. The host may call back. */
  readonly leaves: boolean;
  readonly nan: readonly number[];
  /** Whether it checks at entry that fuel is left. */
  readonly checked: boolean;
  readonly unrolled: ReadonlySet<number>;
};

/** Types of the locals that hold a NaN, by shape. */
const nanTypes = [0, 0x7d, 0x7c, 0x7b, 0x7b];
/**
 * Writes the locals and instructions of a function, without the length prefix. A raw function is paid
 * for by its callers, so only its NaNs are handled.
 */
export function emitBody(
  out: Writer,
  module: ParsedModule,
  index: number,
  walk: Walk,
  scheme: Scheme,
  raw: boolean,
): void {
  const emission = plan(out, index, walk, scheme, raw);
  emitLocals(emission, module.bytes);
  const { mode, weight } = emission;
  const wrapped = mode === 'local' || weight > 0;
  if (weight > 0) enterDepth(emission);
  else if (emission.leaves) {
    one(out, 0x23, scheme.depthGlobal);
    one(out, 0x21, emission.depth);
  }
  if (mode === 'local') out.op(0x02, 0x40);
  if (wrapped) {
    out.byte(0x02);
    blockType(out, module, module.functions[index]!, scheme);
  }
  emitCode(emission, module.bytes, wrapped);
  if (wrapped) emitExit(emission);
}

function plan(out: Writer, index: number, walk: Walk, scheme: Scheme, raw: boolean): Emission {
  const { prepaid, weights } = scheme.plan;
  const mode = raw ? 'raw' : walk.loops ? 'local' : 'global';
  const weight = raw ? 0 : weights[index]!;
  const unpaid = walk.calls.some((callee, at) => at % 2 === 1 && prepaid[callee]! < 0);
  const checked = mode !== 'raw' && (walk.loops || unpaid || walk.indirect.size > 0);
  const { importedFunctions } = scheme;
  const imported = walk.calls.some((callee, at) => at % 2 === 1 && callee < importedFunctions);
  const leaves = imported || (importedFunctions > 0 && walk.indirect.size > 0);
  let next = walk.parameters + walk.locals;
  const local = (needed: boolean): number => (needed ? next++ : -1);
  return {
    out,
    walk,
    scheme,
    mode,
    weight,
    checked,
    unrolled: mode === 'local' ? unrolledSlots(walk, scheme) : new Set(),
    fuel: local(mode === 'local' || checked || walk.bulk),
    length: local(walk.bulk),
    depth: local(weight > 0 || leaves),
    leaves,
    nan: nanTypes.map((_, at) => local((walk.nanShapes & (1 << at)) !== 0)),
  };
}

function emitLocals({ out, walk, fuel, length, depth, nan }: Emission, bytes: Uint8Array): void {
  const added: number[] = [];
  if (fuel >= 0) added.push(0x7e);
  if (length >= 0) added.push(0x7f);
  if (depth >= 0) added.push(0x7f);
  nan.forEach((local, at) => {
    if (local >= 0) added.push(nanTypes[at]!);
  });
  out.unsigned(walk.groups + added.length);
  out.copy(bytes, walk.groupsStart, walk.codeStart);
  for (const type of added) out.op(1, type);
}

function blockType(out: Writer, module: ParsedModule, type: number, scheme: Scheme): void {
  const { results } = module.types[type]!;
  if (results.length > 1) out.signed(scheme.resultsType(type));
  else out.byte(results[0] ?? 0x40);
}

function emitCode(emission: Emission, bytes: Uint8Array, wrapped: boolean): void {
  const { codeStart, codeEnd, events } = emission.walk;
  const whole = { start: codeStart, end: codeEnd, firstEvent: 0, endEvent: events.length };
  emitStretch(emission, bytes, whole, wrapped);
}

/** Copies a range of instructions and applies its events, which insert or replace code. */
function emitStretch(
  emission: Emission,
  bytes: Uint8Array,
  stretch: Omit<SmallLoop, 'slot' | 'repeatSlot'>,
  wrapped: boolean,
  paidSlot = -1,
): void {
  const { out, walk, scheme, mode } = emission;
  const { events } = walk;
  let from = stretch.start;
  for (let at = stretch.firstEvent; at < stretch.endEvent; at += eventStride) {
    const kind = events[at]!;
    if (kind === event.nanUnseen) continue;
    if (kind === event.slot && (mode === 'raw' || events[at + 3] === paidSlot)) continue;
    out.copy(bytes, from, events[at + 1]!);
    from = events[at + 2]!;
    const start = events[at + 1]!;
    const value = events[at + 3]!;
    switch (kind) {
      case event.slot:
        emitCharge(emission, value);
        break;
      case event.call:
        emitCall(emission, value);
        break;
      case event.callIndirect:
        storeFuel(emission);
        out.copy(bytes, start, from);
        loadFuel(emission);
        if (emission.leaves) restoreDepth(emission);
        break;
      case event.return:
        if (wrapped) {
          out.byte(0x0c);
          out.unsigned(value - 1);
        } else out.copy(bytes, start, from);
        break;
      case event.memoryGrow:
        storeFuel(emission);
        out.byte(0x10);
        out.unsigned(scheme.growFunction);
        loadFuel(emission);
        break;
      case event.nan:
        emitNan(out, emission.nan[value]!, value);
        break;
      case event.loop:
        if (isUnrolled(emission, value)) emitUnrolled(emission, bytes, walk.smallLoops[value]!);
        break;
      case event.loopEnd:
        if (isUnrolled(emission, value)) out.byte(0x0b);
        break;
      default:
        emitBulk(emission, kind, value);
    }
  }
  out.copy(bytes, from, stretch.end);
}

/** Iterations of a small loop that are charged and checked at once. */
const roundsAtOnce = 4;
/** Maximum number of such loops in a function. */
const unrolledLoopsMax = 64;
/** With more locals than this, each construct is expensive to compile. */
const unrolledLocalsMax = 256;

/** Slots of the loops that are unrolled. */
function unrolledSlots(walk: Walk, { plan, unrolledBytes }: Scheme): Set<number> {
  const slots = new Set<number>();
  if (walk.parameters + walk.locals > unrolledLocalsMax) return slots;
  const { events } = walk;
  const plain = (at: number): boolean => {
    const kind = events[at]!;
    if (kind === event.call) return plan.prepaid[events[at + 3]!]! >= 0;
    return kind === event.slot || kind === event.nan || kind === event.nanUnseen;
  };
  for (const { slot, start, end, firstEvent, endEvent } of walk.smallLoops) {
    if (end - start > unrolledBytes || slots.size >= unrolledLoopsMax) continue;
    let at = firstEvent;
    while (at < endEvent && plain(at)) at += eventStride;
    if (at === endEvent) slots.add(slot);
  }
  return slots;
}

function isUnrolled({ walk, unrolled }: Emission, loopIndex: number): boolean {
  return loopIndex >= 0 && unrolled.has(walk.smallLoops[loopIndex]!.slot);
}

/**
 * Unrolls a small loop: writes a second copy in front of it, which runs while there is fuel for
 * several iterations on any path. These are charged at once, and the fuel that was not used is
 * refunded at the end of the loop. The original loop follows for the last iterations, so that the
 * fuel at each check is the same as without unrolling.
 */
function emitUnrolled(emission: Emission, bytes: Uint8Array, loop: SmallLoop): void {
  const { out, walk, fuel } = emission;
  const { slot, repeatSlot } = loop;
  mark('X90');
  let maxCost = walk.slotCosts[slot]!;
  for (let at = loop.firstEvent; at < loop.endEvent; at += eventStride)
    if (walk.events[at] === event.slot) maxCost += walk.slotCosts[walk.events[at + 3]!]!;
  // The extra cost that every iteration except the last one must pay.
  const repeatCost = repeatSlot < 0 ? 0 : walk.slotCosts[repeatSlot]!;
  const round = walk.slotCosts[slot]! + repeatCost;
  // block $done, block $last, loop $again
  out.op(0x02, 0x40, 0x02, 0x40, 0x03, 0x40);
  one(out, 0x20, fuel);
  out.byte(0x42);
  out.signed(roundsAtOnce * maxCost);
  out.op(0x53, 0x0d, 0x01);
  one(out, 0x20, fuel);
  subtract(out, roundsAtOnce * round);
  one(out, 0x21, fuel);
  for (let left = roundsAtOnce - 1; left >= 0; left--) {
    // In a block, a branch back to the loop leads to the next iteration.
    if (left > 0) out.op(0x02, 0x40);
    emitStretch(emission, bytes, loop, true, repeatSlot);
    giveBack(out, fuel, left * round + repeatCost);
    // br $done
    if (left > 0) out.op(0x0c, 0x03, 0x0b);
    else out.op(0x0c, 0x02, 0x0b, 0x0b);
  }
}

/**
 * Traps if the i64 on top of the stack is negative. A function that keeps its fuel in a local traps
 * through its common exit.
 */
function emitCheck({ out, mode }: Emission, exitLabel: number): void {
  out.op(0x42, 0x00, 0x53);
  if (mode === 'local') one(out, 0x0d, exitLabel);
  else out.op(0x04, 0x40, 0x00, 0x0b);
}

function emitCharge(emission: Emission, slot: number): void {
  const { out, walk, scheme, mode, checked } = emission;
  const fuel = walk.slotCosts[slot]!;
  if (mode === 'local') {
    if (slot === 0) {
      one(out, 0x23, scheme.fuelGlobal);
      if (fuel > 0) subtract(out, fuel);
    } else if (fuel > 0) {
      one(out, 0x20, emission.fuel);
      subtract(out, fuel);
    } else return;
    const check = fuel > 0 && (slot === 0 || walk.slotLoops[slot]! > 0);
    one(out, check ? 0x22 : 0x21, emission.fuel);
    // The exit of an unrolled loop is one block further out.
    const around = emission.unrolled.has(slot) ? 1 : 0;
    if (check) emitCheck(emission, slot === 0 ? 1 : walk.slotLoops[slot]! + around);
    mark('X56');
    return;
  }
  if (fuel === 0) return;
  mark('X55');
  const check = checked && slot === 0;
  one(out, 0x23, scheme.fuelGlobal);
  subtract(out, fuel);
  if (check) one(out, 0x22, emission.fuel);
  one(out, 0x24, scheme.fuelGlobal);
  if (!check) return;
  one(out, 0x20, emission.fuel);
  emitCheck(emission, 0);
}

function storeFuel({ out, scheme, mode, fuel }: Emission): void {
  if (mode !== 'local') return;
  one(out, 0x20, fuel);
  one(out, 0x24, scheme.fuelGlobal);
}

function loadFuel({ out, scheme, mode, fuel }: Emission): void {
  if (mode !== 'local') return;
  one(out, 0x23, scheme.fuelGlobal);
  one(out, 0x21, fuel);
}

/**
 * Restores the depth after a host call: a callback may have trapped, and the host may have caught it.
 */
function restoreDepth({ out, scheme, depth }: Emission): void {
  mark('X92');
  one(out, 0x20, depth);
  one(out, 0x24, scheme.depthGlobal);
}

function emitCall(emission: Emission, callee: number): void {
  const { out, scheme } = emission;
  if (scheme.plan.prepaid[callee]! < 0) {
    storeFuel(emission);
    one(out, 0x10, callee);
    loadFuel(emission);
    if (callee < scheme.importedFunctions) restoreDepth(emission);
    return;
  }
  mark('X40');
  const clone = scheme.clones[callee]!;
  one(out, 0x10, clone < 0 ? callee : clone);
}

/** Charges a bulk instruction by the length on top of the stack, which stays there. */
function emitBulk(emission: Emission, kind: number, exitLabel: number): void {
  const { out, scheme, mode, fuel, length } = emission;
  mark('X51');
  one(out, 0x22, length);
  if (mode === 'local') one(out, 0x20, fuel);
  else one(out, 0x23, scheme.fuelGlobal);
  one(out, 0x20, length);
  // Bytes / 8, or elements * 8.
  out.op(0xad, 0x42, 0x03, kind === event.bulkBytes ? 0x88 : 0x86, 0x7d);
  one(out, 0x22, fuel);
  if (mode === 'global') {
    one(out, 0x24, scheme.fuelGlobal);
    one(out, 0x20, fuel);
  }
  emitCheck(emission, exitLabel);
}

function enterDepth({ out, scheme, weight, depth }: Emission): void {
  one(out, 0x23, scheme.depthGlobal);
  out.byte(0x41);
  out.signed(weight);
  out.byte(0x6b);
  one(out, 0x22, depth);
  one(out, 0x24, scheme.depthGlobal);
  one(out, 0x20, depth);
  out.op(0x41, 0x00, 0x48, 0x04, 0x40, 0x00, 0x0b);
}

/** Writes the epilogue, which hands back fuel and depth. A function that runs out of fuel jumps here. */
function emitExit(emission: Emission): void {
  const { out, scheme, mode, weight, fuel } = emission;
  storeFuel(emission);
  if (weight > 0) {
    one(out, 0x23, scheme.depthGlobal);
    out.byte(0x41);
    out.signed(weight);
    out.byte(0x6a);
    one(out, 0x24, scheme.depthGlobal);
  }
  if (mode === 'local') {
    out.op(0x0f, 0x0b);
    one(out, 0x20, fuel);
    one(out, 0x24, scheme.fuelGlobal);
    out.byte(0x00);
  }
  out.byte(0x0b);
}
