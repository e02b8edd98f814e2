/** The operand stack and the charged sections of a function body while it is rewritten. */
import { mark } from '../assert.ts';
import { engineLimits, type InstrumentLimits } from './limits.ts';
import { costs, form, makes, pops, prefixed, pushes, shape, tolerates } from './opcodes.ts';
import type { ParsedModule } from './parse.ts';
import { Reader } from './reader.ts';
import { limit, readValueType } from './sections.ts';

/** A position in the body where code is inserted or replaced. */
export const event = {
  /** The start of a slot; the value is its index. */
  slot: 0,
  /** A direct or an indirect call. For a direct call, the value is the function index. */
  call: 1,
  callIndirect: 2,
  /** A return; the value is the number of open constructs. */
  return: 3,
  memoryGrow: 4,
  /** A bulk instruction, charged as bytes / 8 or elements * 8; the value is the same as for a return. */
  bulkBytes: 5,
  bulkElements: 6,
  /**
   * A NaN whose bits are never used, and one that has to be made canonical; the value is its
   * layout.
   */
  nanUnseen: 7,
  nan: 8,
  /**
   * The start of a small loop, before its opcode, or its end; the value is its index in
   * `smallLoops`.
   */
  loop: 9,
  loopEnd: 10,
} as const;

/** Each event takes four numbers in {@link Walk.events}: kind, start, end, value. */
export const eventStride = 4;

/**
 * A loop that repeats, has no operands or results, contains no other repeating loop, and is only
 * left at its end.
 */
export type SmallLoop = {
  readonly slot: number;
  /** The slot of a branch that continues with the next iteration; -1 if there is none. */
  readonly repeatSlot: number;
  /** Its instructions and their events, from after its own slot to before its end. */
  readonly start: number;
  readonly end: number;
  readonly firstEvent: number;
  readonly endEvent: number;
};

export const slotKind = { function: 0, loop: 1, arm: 2 } as const;

/** The result of a walk. All positions are positions in the module. */
export type Walk = {
  readonly parameters: number;
  readonly locals: number;
  /** Blocks, loops and ifs. */
  readonly constructs: number;
  /** The position and number of the groups of locals, and the position of the instructions. */
  readonly groupsStart: number;
  readonly groups: number;
  readonly codeStart: number;
  readonly codeEnd: number;
  readonly events: number[];
  /** Fuel of each slot, excluding prepaid callees; 0 if another slot pays for it. */
  readonly slotCosts: number[];
  /** The slot that pays for each slot: itself, the slot before a loop that never repeats, or -1. */
  readonly slotPayers: number[];
  /**
   * For loops, which are charged at each iteration: the number of open constructs; 0 for other
   * slots.
   */
  readonly slotLoops: number[];
  readonly smallLoops: SmallLoop[];
  /** Direct calls, two numbers each: slot and function. */
  readonly calls: number[];
  /** Types of its indirect calls. */
  readonly indirect: Set<number>;
  /** Functions that it references as values. */
  readonly references: number[];
  /** Whether it has a repeating loop, a bulk instruction, or a `memory.grow`, respectively. */
  readonly loops: boolean;
  readonly bulk: boolean;
  readonly grows: boolean;
  /** The layouts whose NaNs it makes canonical, one bit each. */
  readonly nanShapes: number;
  /** Depth units of its frame. */
  readonly frame: number;
  readonly tableChanges: number;
  /** Parameters and results of the types of its constructs. */
  readonly blockOperands: number;
};

/** An open construct. */
export type ControlFrame = {
  /** Opcode form that opened it; `end` for the function itself. */
  kind: number;
  /** The slot that was current before it, its own slot if it is a loop, and its own if it is an `if`. */
  readonly slot: number;
  readonly loopSlot: number;
  readonly armSlot: number;
  /** Slot of the `if` inside this loop that is entered exactly when the loop repeats. */
  repeatSlot: number;
  /** The outermost construct that a branch inside it leads to. */
  target: number;
  /**
   * The outermost construct that a label inside it references, also in dead code; `return`
   * references none.
   */
  named: number;
  /** Number of branches back to this loop, or to the end of this construct. */
  branches: number;
  /** The event for the start of a loop; -1 for other constructs. */
  readonly begin: number;
  /** Whether a loop inside it repeats. */
  holdsLoop: boolean;
  /** Number of operands on the stack below its own. */
  readonly base: number;
  readonly parameters: number;
  readonly results: number;
  /** Whether it is in dead code. */
  readonly dead: boolean;
};

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
/** The state of a walk. */
export type State = Mutable<Walk> & {
  readonly reader: Reader;
  readonly module: ParsedModule;
  readonly limits: InstrumentLimits;
  readonly frames: ControlFrame[];
  top: ControlFrame;
  slot: number;
  dead: boolean;
  height: number;
  heightMax: number;
  /**
   * Operands that may be non-canonical NaNs: their stack heights, and the events of the
   * instructions that produced them.
   */
  readonly nanHeights: number[];
  readonly nanEvents: number[];
  readonly slotKinds: number[];
  readonly slotFree: boolean[];
  /** Number of free instructions in each slot. */
  readonly slotIdle: number[];
  /**
   * Whether the function uses or may receive vectors, in which case an operand may need twice the space.
   */
  vectors: boolean;
  constructs: number;
};

/**
 * A slot may have `idleFree` free instructions. Beyond that, every `idlePerFuel` cost at least 1 fuel.
 */
const idleFree = 32;
const idlePerFuel = 8;

export function enter(module: ParsedModule, index: number, limits: InstrumentLimits): State {
  const { start, end } = module.bodies[index - module.importedFunctions]!;
  const type = module.types[module.functions[index]!]!;
  const reader = new Reader(module.bytes, start, end);
  const groupCount = reader.u32();
  const groupsStart = reader.at;
  let locals = 0;
  let vectors = 0;
  for (let i = 0; i < groupCount; i++) {
    const offset = reader.at;
    const count = reader.u32();
    const vector = readValueType(reader) === 'v';
    locals += count;
    if (vector) vectors += count;
    const max = Math.min(limits.locals, engineLimits.locals - type.parameters.length - 8);
    if (locals > max) limit(offset, `${locals} locals in one function`, max);
  }
  for (const parameter of type.parameters) if (parameter === 0x7b) vectors += 1;
  const top: ControlFrame = {
    kind: form.end,
    slot: 0,
    loopSlot: -1,
    armSlot: -1,
    repeatSlot: -1,
    target: 0,
    named: 0,
    branches: 0,
    begin: -1,
    holdsLoop: false,
    base: 0,
    parameters: 0,
    results: type.results.length,
    dead: false,
  };
  const state: State = {
    parameters: type.parameters.length,
    locals,
    groupsStart,
    groups: groupCount,
    codeStart: reader.at,
    codeEnd: end,
    events: [],
    slotCosts: [],
    slotPayers: [],
    slotLoops: [],
    smallLoops: [],
    calls: [],
    indirect: new Set(),
    references: [],
    loops: false,
    bulk: false,
    grows: false,
    nanShapes: 0,
    frame: 8 + type.parameters.length + locals + vectors,
    tableChanges: 0,
    blockOperands: 0,
    reader,
    module,
    limits,
    frames: [top],
    top,
    slot: 0,
    dead: false,
    height: 0,
    heightMax: 0,
    nanHeights: [],
    nanEvents: [],
    slotKinds: [],
    slotFree: [],
    slotIdle: [],
    vectors: module.vectors || vectors > 0,
    constructs: 0,
  };
  openSlot(state, slotKind.function);
  // Locals are initialized by each call.
  state.slotIdle[0]! += locals + vectors;
  return state;
}

export function note(state: State, kind: number, start: number, end: number, value: number): void {
  state.events.push(kind, start, end, value);
}

/** Starts a new slot. */
export function openSlot(state: State, kind: number): void {
  const { at } = state.reader;
  const slot = (state.slot = state.slotCosts.length);
  state.slotCosts.push(0);
  state.slotPayers.push(slot);
  state.slotKinds.push(kind);
  state.slotLoops.push(kind === slotKind.loop ? state.frames.length : 0);
  state.slotFree.push(false);
  state.slotIdle.push(0);
  note(state, event.slot, at, at, slot);
}

/** Pops operands. NaNs among them count as used, unless they have the tolerated layout. */
export function pop(state: State, count: number, tolerated: number): void {
  const height = state.height - count;
  if (height < state.top.base) state.reader.malformed('an operand is missing');
  state.height = height;
  const { nanHeights, nanEvents } = state;
  while (nanHeights.length > 0 && nanHeights[nanHeights.length - 1]! >= height) {
    nanHeights.pop();
    see(state, nanEvents.pop()!, tolerated);
  }
}

function see(state: State, at: number, tolerated: number): void {
  const made = state.events[at + 3]!;
  if (tolerated === shape.any || tolerated === made) {
    mark('X54');
    return;
  }
  mark('X53');
  state.events[at] = event.nan;
  state.nanShapes |= 1 << made;
}

export function push(state: State, count: number): void {
  state.height += count;
  if (state.height > state.heightMax) state.heightMax = state.height;
}

/** Drops the operands above a height. */
export function cutBack(state: State, height: number): void {
  const { nanHeights, nanEvents } = state;
  state.height = height;
  while (nanHeights.length > 0 && nanHeights[nanHeights.length - 1]! >= height) {
    nanHeights.pop();
    nanEvents.pop();
  }
}

export function pay(state: State, fuel: number): void {
  state.slotCosts[state.slot]! += fuel;
}

/** Assigns each slot to the slot that pays for it. */
export function leave(state: State): Walk {
  const { slotCosts, slotPayers, slotFree, slotIdle } = state;
  for (let slot = slotCosts.length - 1; slot >= 0; slot--) {
    const payer = slotPayers[slot]!;
    if (slotFree[slot]!) slotCosts[slot] = 0;
    else if (payer !== slot) {
      slotCosts[payer]! += slotCosts[slot]!;
      slotIdle[payer]! += slotIdle[slot]!;
      slotCosts[slot] = 0;
    } else {
      const least = Math.floor((slotIdle[slot]! - idleFree) / idlePerFuel);
      if (least <= slotCosts[slot]!) continue;
      mark('X91');
      slotCosts[slot] = least;
    }
  }
  for (let slot = 0; slot < slotCosts.length; slot++) {
    const payer = slotPayers[slot]!;
    if (slotFree[slot]!) slotPayers[slot] = -1;
    else if (payer !== slot) slotPayers[slot] = slotPayers[payer]!;
  }
  state.frame += state.vectors ? 2 * state.heightMax : state.heightMax;
  return state;
}

export function plain(state: State, opcode: number): void {
  pop(state, pops[opcode]!, tolerates[opcode]!);
  push(state, pushes[opcode]!);
  const fuel = costs[opcode]!;
  if (fuel === 0) state.slotIdle[state.slot]! += 1;
  else state.slotCosts[state.slot]! += fuel;
  if (opcode >= prefixed[0xfd]) state.vectors = true;
  const made = makes[opcode]!;
  if (made === shape.none) return;
  const { at } = state.reader;
  state.nanHeights.push(state.height - 1);
  state.nanEvents.push(state.events.length);
  note(state, event.nanUnseen, at, at, made);
}
