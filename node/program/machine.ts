/** Runs the steps of a machine in a sandbox, and builds updates from user input. */

import { hex, sameBytes, unhex, utf8 } from '../../protocol/bytes.ts';
import { builtInAddress, builtInNames } from '../../protocol/crypto/built-in-addresses.ts';
import { madeBy, publicCapability } from '../../protocol/machine/capability.ts';
import { type BatchOutcome, runTurn, type TurnInput } from '../../protocol/machine/turn.ts';
import {
  type Capability,
  type CarriedValue,
  emptyUpdate,
  heldIn,
  jsonValue,
  type Message,
  type OwnedEntry,
  textBytesMax,
  type Update,
} from '../../protocol/machine/value.ts';
import { type Cid, formatCid, parseCid } from '../../protocol/merkle/cid.ts';
import type { CallOutcome, Executor, Files } from '../base/interfaces.ts';
import { type Blame, MachineError } from './machine-error.ts';
import { receivedValue, sentJson } from './machine-json.ts';
import type { SandboxedProgram } from './program.ts';

export { MachineError };

export type MachineSandbox = Pick<SandboxedProgram, 'executor' | 'programPath' | 'signal'>;
/** The part of an executor and its files that steps need. */
export type StepExecutor = Pick<Executor, 'render'> & {
  readonly files: {
    readonly write: (program: Uint8Array) => Promise<string>;
    readonly remove: Files['remove'];
  };
};
export type LocalCallFailure = Extract<CallOutcome, { kind: 'local' }>;

/**
 * Runs a turn, or returns the reason why this computer cannot.
 * @param explain - Called with where the program fails. If it is given, the outcome differs from the
 * one that seats compute.
 */
export async function driveTurn(
  {
    executor,
    programPath,
    signal,
  }: Omit<MachineSandbox, 'executor'> & { readonly executor: Pick<Executor, 'render'> },
  turn: TurnInput,
  explain?: (reason: string) => void,
): Promise<readonly BatchOutcome[] | LocalCallFailure> {
  const parameters = utf8(explain === undefined ? '' : '{"explain":true}');
  const steps = runTurn(turn);
  let next = steps.next();
  while (!next.done) {
    const { input, fuel } = next.value;
    const outcome = await executor.render(programPath, parameters, input, fuel, signal);
    if (outcome.kind === 'local') return outcome;
    if (outcome.kind === 'failed') explain?.(outcome.reason);
    next = steps.next(outcome);
  }
  return next.value;
}

/** Reads an entry of an account. */
export type ReadEntry = (key: string) => Promise<OwnedEntry | null>;

/** Collects, by name, the capabilities that an account update needs. */
export type Draft = {
  /**
   * Resolves the name of an entry or a built-in machine, or an address.
   * @throws MachineError MACHINE_NAME
   */
  readonly take: (name: string) => Promise<Capability>;
  /**
   * Builds a value from JSON in which `{"$capability": NAME}` represents a capability. If `allowed` is
   * a list, NAME must be in it.
   */
  readonly value: (data: unknown, allowed?: readonly string[] | 'any') => Promise<CarriedValue>;
  /** The update that sends the messages. It deletes the names of capabilities that cannot be copied. */
  readonly sending: (sends: readonly Message[]) => Update;
};

export function draftUpdate(read: ReadEntry): Draft {
  const uses = new Set<string>();
  const moved = new Set<string>();
  const take = async (name: string): Promise<Capability> => {
    const address = publicAddress(name);
    if (address !== null) return publicCapability(address);
    // Do not look it up, because the node must not see the invitation's secret.
    if (name.startsWith('anwansi:'))
      throw new MachineError('MACHINE_NAME', 'an invitation is not a name: accept it first');
    const [capability, another] = heldIn(await read(name));
    if (capability === undefined)
      throw new MachineError('MACHINE_NAME', `you hold no capability named ${name}`);
    if (another !== undefined)
      throw new MachineError('MACHINE_NAME', `${name} holds several capabilities: accept it first`);
    uses.add(name);
    if (capability.use !== 'many') moved.add(name);
    return capability;
  };
  return {
    take,
    value: async (data, allowed = 'any') => {
      const names: string[] = [];
      const text = sentJson(data, (key, part, holder) => {
        if (key !== '$capability') return part;
        // A step would see only the capability, not the other fields.
        if (!['string', 'number'].includes(typeof part) || Object.keys(holder).length > 1)
          throw new MachineError(
            'MESSAGE_INVALID',
            'expected {"$capability": NAME}, without other fields',
          );
        return names.push(String(part)) - 1;
      });
      const unasked = names.find((name) => allowed !== 'any' && !allowed.includes(name));
      if (unasked !== undefined)
        throw new MachineError(
          'MESSAGE_INVALID',
          `the value would hand over ${unasked}, which the option capabilities does not list`,
        );
      return { text, capabilities: await Promise.all(names.map(take)) };
    },
    sending: (sends) => ({
      ...emptyUpdate,
      sends,
      uses: [...uses],
      writes: [...moved].map((key) => ({ key, value: null })),
    }),
  };
}

/** Resolves a name that is the same for every account: a built-in machine or an address. Else null. */
export function publicAddress(name: string): Uint8Array | null {
  const builtIn = builtInNames.find((one) => one === name);
  if (builtIn !== undefined) return builtInAddress(builtIn);
  return name.length === 64 ? unhex(name) : null;
}

/** The machine that a capability uses or administers. */
export function machineOf({ to, context }: Capability): Uint8Array {
  return sameBytes(to, builtInAddress('admin')) ? (unhex(context) ?? to) : to;
}

/** The single-use capability for replying to one call. */
export function replyTo(account: Uint8Array, context: string): Capability {
  return { ...madeBy(account, context, ''), use: 'once' };
}

/** The update that deletes a received entry, and keeps each of its capabilities under a name. */
export function unpacking(key: string, entry: OwnedEntry, names: readonly string[]): Update {
  const kept = heldIn(entry).map((one, at) => ({
    key: names[at]!,
    value: jsonValue({ $capability: 0 }, [one]),
  }));
  return { ...emptyUpdate, uses: [key], writes: [{ key, value: null }, ...kept] };
}

/**
 * Parses a value's JSON and replaces its capabilities with names. Returns the raw string if it is not
 * JSON.
 * @throws the same errors as {@link receivedValue}
 */
export function dataOf(
  { text }: Pick<CarriedValue, 'text'>,
  names: readonly string[] = [],
): unknown {
  try {
    return receivedValue(text, (key, part) =>
      key === '$capability' && typeof part === 'number' ? (names[part] ?? part) : part,
    );
  } catch (error) {
    if (error instanceof MachineError) throw error;
    return text;
  }
}

/** Parses the value of a `failed` message. The value is untrusted, since a program can send anything. */
export function noticeOf(value: CarriedValue): {
  readonly code: string;
  readonly detail: string;
  readonly returned: string | null;
  readonly blame: Blame | undefined;
} {
  const { code, detail: stored, returned, program, links } = Object(dataOf(value));
  // The ledger stores this same detail when a result is too large.
  const detail =
    code === 'COMPUTE_FAILED' && stored === 'JOB_ITEM_FAILED'
      ? `the result is too large (more than ${textBytesMax} bytes), or the program failed; \`anwansi run\` shows which`
      : stored;
  return {
    code: typeof code === 'string' && /^[A-Z_]{1,64}$/.test(code) ? code : 'STEP_REFUSED',
    detail: typeof detail === 'string' ? detail : value.text,
    returned: typeof returned === 'string' && /^returned\/\d+$/.test(returned) ? returned : null,
    blame: blameIn(program, links),
  };
}

/** Undefined if the notice has no blame, as before rules 4, or if the blame is malformed. */
function blameIn(program: unknown, links: unknown): Blame | undefined {
  if (program !== null && (typeof program !== 'string' || parseCid(program) === null))
    return undefined;
  if (!Array.isArray(links)) return undefined;
  const read = links.map((link) => ({ maker: link?.maker, tag: link?.tag }));
  const isLink = ({ maker, tag }: Record<string, unknown>): boolean =>
    typeof maker === 'string' && /^[0-9a-f]{64}$/.test(maker) && typeof tag === 'string';
  return read.every(isLink) ? { program, links: read } : undefined;
}

/** The blame for a step that failed on this computer. */
export function blameOf(program: Uint8Array, { links }: Capability): Blame {
  return {
    program: formatCid(program as Cid),
    links: links.map(({ maker, tag }) => ({ maker: hex(maker), tag })),
  };
}

/** The N of `inbox/N` or `returned/N`. It increases in order of arrival. */
export function serialOf(key: string): number {
  return Number(key.slice(key.indexOf('/') + 1));
}

/** The capability with which an account listens under a name. Only that account can create it. */
export function endpointOf(account: Uint8Array, name: string): Capability {
  return madeBy(account, `listen ${name}`, 'listen');
}

/** A message that has reached an endpoint. */
export type Delivery = {
  /** Unique in the network, and the same if the message is handled again after a crash. */
  readonly id: number;
  readonly method: string;
  readonly value: unknown;
  /** The context sealed into the capability that the message used; absent for the endpoint itself. */
  readonly context?: unknown;
};

/**
 * Handles a message that reaches an endpoint.
 * Returns the answer, as JSON. If it throws, the sender gets `failed`.
 */
export type Adapter = (delivery: Delivery, signal: AbortSignal) => unknown;
