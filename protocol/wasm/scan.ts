/** One pass over a function body: splits it into charged sections and finds what to rewrite. */
import { mark } from '../assert.ts';
import { noSuchInstruction, passOver, readBlockType, readOpcode } from './allowed-instructions.ts';
import type { InstrumentLimits } from './limits.ts';
import { cost, costs, form, forms, shape } from './opcodes.ts';
import {
  type ControlFrame,
  cutBack,
  enter,
  event,
  eventStride,
  leave,
  note,
  openSlot,
  pay,
  plain,
  pop,
  push,
  type State,
  slotKind,
  type Walk,
} from './operand-stack.ts';
import type { ParsedModule } from './parse.ts';
import { limit } from './sections.ts';

/** @throws {@link ProgramError} when the body is malformed, is not allowed, or exceeds a limit. */
export function walkBody(module: ParsedModule, index: number, limits: InstrumentLimits): Walk {
  const state = enter(module, index, limits);
  const { reader } = state;
  while (state.frames.length > 0) {
    const at = reader.at;
    const opcode = readOpcode(reader);
    const kind = forms[opcode]!;
    if (kind === 0) noSuchInstruction(at, opcode);
    if (kind >= form.unreachable) scanSpecial(state, kind, opcode, at);
    else {
      passOver(reader, kind, state);
      if (!state.dead) plain(state, opcode);
    }
  }
  reader.finish();
  return leave(state);
}

function markDead(state: State): void {
  cutBack(state, state.top.base);
  state.dead = true;
}

function scanSpecial(state: State, kind: number, opcode: number, at: number): void {
  // A loop is charged inside, on each iteration. Forms from `memory.grow` on are charged by `plain`.
  if (kind < form.memoryGrow && kind !== form.loop && !state.dead) pay(state, costs[opcode]!);
  switch (kind) {
    case form.block:
    case form.loop:
    case form.if:
      open(state, kind, at);
      break;
    case form.else:
      scanElse(state);
      break;
    case form.end:
      close(state, at);
      break;
    case form.unreachable:
      trap(state);
      break;
    case form.branch:
    case form.branchIf:
      branch(state, kind);
      break;
    case form.branchTable:
      branchTable(state);
      break;
    case form.return:
      scanReturn(state, at);
      break;
    case form.call:
      call(state, at);
      break;
    case form.callIndirect:
      callIndirect(state, at);
      break;
    default:
      memoryOrTable(state, kind, opcode, at);
      break;
  }
}

/**
 * Limits block operands: a type with many operands is cheap to reference but expensive to validate.
 * @throws {@link ProgramError}
 */
export function limitOperands(
  offset: number,
  operands: number,
  { blockOperands }: InstrumentLimits,
): void {
  if (operands <= blockOperands) return;
  mark('X94');
  limit(offset, `${operands} operands of blocks`, blockOperands);
}

function open(state: State, kind: number, at: number): void {
  if (kind === form.block && !state.dead) state.slotIdle[state.slot]! += 1;
  const { reader, frames, limits } = state;
  const [parameters, results] = readBlockType(reader, state.module.types);
  if (frames.length > limits.nesting) {
    mark('X43');
    limit(reader.at, `constructs nested ${frames.length} deep`, limits.nesting);
  }
  state.blockOperands += parameters + results;
  limitOperands(reader.at, state.blockOperands, limits);
  state.constructs += 1;
  const product = (state.parameters + state.locals) * (state.constructs + 1);
  if (product > limits.localsByConstructs) {
    mark('X44');
    limit(reader.at, `${product} as (locals) * (constructs + 1)`, limits.localsByConstructs);
  }
  if (!state.dead) {
    if (kind === form.if) pop(state, 1, shape.none);
    pop(state, parameters, shape.none);
  }
  const { slot, dead, height: base } = state;
  const begin = kind === form.loop && !dead ? noteLoop(state, at) : -1;
  if (!dead) {
    push(state, parameters);
    if (kind !== form.block) openInside(state, kind);
  }
  const target = frames.length;
  const loopSlot = kind === form.loop && !dead ? state.slot : -1;
  const armSlot = kind === form.if && !dead ? state.slot : -1;
  const slots = { slot, loopSlot, armSlot, repeatSlot: -1 };
  const flags = { branches: 0, holdsLoop: false, dead };
  const leads = { target, named: target };
  frames.push(
    (state.top = { kind, ...slots, ...leads, begin, base, parameters, results, ...flags }),
  );
}

/** Records the start of a loop, initially as not small. Returns the position of the event. */
function noteLoop(state: State, at: number): number {
  note(state, event.loop, at, at, -1);
  return state.events.length - eventStride;
}

/** Opens the slot inside a loop or an `if`. A loop is charged as if one more construct were open. */
function openInside(state: State, kind: number): void {
  openSlot(state, kind === form.loop ? slotKind.loop : slotKind.arm);
  if (kind !== form.loop) return;
  state.slotLoops[state.slot]! += 1;
  pay(state, costs[0x03]!);
}

/** Pops the results of the innermost construct. */
function yieldResults(state: State): void {
  if (!state.dead) pop(state, state.top.results, shape.none);
}

function scanElse(state: State): void {
  const { top } = state;
  if (top.kind !== form.if) state.reader.malformed('an else without its if');
  yieldResults(state);
  top.kind = form.else;
  state.dead = top.dead;
  if (top.dead) return;
  cutBack(state, top.base);
  push(state, top.parameters);
  openSlot(state, slotKind.arm);
}

function close(state: State, at: number): void {
  const { frames } = state;
  const fallsThrough = !state.dead;
  yieldResults(state);
  const frame = frames.pop()!;
  const outer = frames[frames.length - 1];
  if (outer === undefined) return;
  state.top = outer;
  outer.holdsLoop ||= frame.holdsLoop || (frame.loopSlot >= 0 && frame.branches > 0);
  outer.named = Math.min(outer.named, frame.named);
  state.dead = frame.dead;
  if (frame.dead) return;
  cutBack(state, frame.base);
  push(state, frame.results);
  outer.target = Math.min(outer.target, frame.target);
  if (frame.loopSlot >= 0) {
    if (frame.branches > 0) {
      mark('X48');
      state.loops = true;
      // Outer labels have different indexes in an unrolled copy, and engines validate dead code too.
      const outermost = Math.min(frame.target, frame.named);
      const closed = outermost >= frames.length && frame.parameters + frame.results === 0;
      if (closed && !frame.holdsLoop) noteSmallLoop(state, frame, at);
    } else {
      mark('X49');
      state.slotPayers[frame.loopSlot] = frame.slot;
      state.slotLoops[frame.loopSlot] = 0;
    }
  }
  // The only way out of this arm is a branch to the enclosing loop.
  const again = outer.loopSlot >= 0 && frame.target === frames.length - 1;
  if (frame.kind === form.if && again && !fallsThrough) outer.repeatSlot = frame.armSlot;
  if (frame.target >= frames.length) {
    // No branch leaves the construct, so the code after it runs as often as the code before it.
    mark('X46');
    state.slot = frame.slot;
  } else {
    mark('X47');
    openSlot(state, slotKind.arm);
  }
}

function noteSmallLoop(state: State, frame: ControlFrame, end: number): void {
  const { events, smallLoops, reader } = state;
  const loopIndex = smallLoops.length;
  // The loop's start event is followed by its slot event, and then by the events of its body.
  const slotEvent = frame.begin + eventStride;
  events[frame.begin + 3] = loopIndex;
  const start = events[slotEvent + 1]!;
  const firstEvent = slotEvent + eventStride;
  const { loopSlot: slot, branches } = frame;
  // If there is a second branch back to the loop, an iteration may repeat without entering the arm.
  const repeatSlot = branches === 1 ? frame.repeatSlot : -1;
  smallLoops.push({ slot, repeatSlot, start, end, firstEvent, endEvent: events.length });
  note(state, event.loopEnd, reader.at, reader.at, loopIndex);
}

function trap(state: State): void {
  if (state.dead) return;
  if (state.slotKinds[state.slot] === slotKind.arm) {
    mark('X50');
    state.slotFree[state.slot] = true;
  }
  markDead(state);
}

/**
 * Reads a label and records the branch to it. Returns the number of operands that the branch carries.
 */
function readLabel(state: State): number {
  const { frames, reader } = state;
  const label = reader.index(frames.length, 'label');
  const target = frames.length - 1 - label;
  const frame = frames[target]!;
  state.top.named = Math.min(state.top.named, target);
  if (!state.dead) {
    state.top.target = Math.min(state.top.target, target);
    frame.branches += 1;
  }
  return frame.kind === form.loop ? frame.parameters : frame.results;
}

function branch(state: State, kind: number): void {
  const taken = readLabel(state);
  if (state.dead) return;
  if (kind === form.branchIf) pop(state, 1, shape.none);
  pop(state, taken, shape.none);
  if (kind === form.branch) markDead(state);
  else {
    push(state, taken);
    openSlot(state, slotKind.arm);
  }
}

function branchTable(state: State): void {
  const { reader, limits } = state;
  const offset = reader.at;
  const count = reader.u32();
  if (count > limits.branchLabels) {
    mark('X45');
    limit(offset, `${count} labels in one br_table`, limits.branchLabels);
  }
  for (let i = 0; i < count; i++) readLabel(state);
  const taken = readLabel(state);
  if (state.dead) return;
  pop(state, 1, shape.none);
  pop(state, taken, shape.none);
  markDead(state);
}

function scanReturn(state: State, at: number): void {
  if (state.dead) return;
  state.top.target = 0;
  note(state, event.return, at, state.reader.at, state.frames.length);
  pop(state, state.frames[0]!.results, shape.none);
  markDead(state);
}

function call(state: State, at: number): void {
  const { module, reader } = state;
  const callee = reader.index(module.functions.length, 'function');
  if (state.dead) return;
  const { parameters, results } = module.types[module.functions[callee]!]!;
  pop(state, parameters.length, shape.none);
  push(state, results.length);
  if (callee < module.importedFunctions) pay(state, cost.import);
  state.calls.push(state.slot, callee);
  note(state, event.call, at, reader.at, callee);
}

function callIndirect(state: State, at: number): void {
  const { module, reader } = state;
  const type = reader.index(module.types.length, 'type');
  reader.index(module.tables, 'table');
  if (state.dead) return;
  const { parameters, results } = module.types[type]!;
  pop(state, parameters.length + 1, shape.none);
  push(state, results.length);
  state.indirect.add(type);
  note(state, event.callIndirect, at, reader.at, 0);
}

function memoryOrTable(state: State, kind: number, opcode: number, at: number): void {
  passOver(state.reader, kind, state);
  if (kind >= form.tableSet) {
    state.tableChanges += 1;
    if (state.tableChanges > state.limits.tableChanges) {
      mark('X42');
      limit(at, 'an instruction that changes a table', state.limits.tableChanges);
    }
  }
  if (state.dead) return;
  if (kind === form.memoryGrow) {
    state.grows = true;
    note(state, event.memoryGrow, at, state.reader.at, 0);
  } else if (kind !== form.tableSet) {
    state.bulk = true;
    const bytes = kind <= form.memoryInit;
    note(state, bytes ? event.bulkBytes : event.bulkElements, at, at, state.frames.length);
  }
  plain(state, opcode);
}
