// What `step(state, message)` is given. Values are JSON, with capabilities anywhere in them.
// What `step` returns is the answer. If it throws, the batch of the message changes nothing.

interface State {
  readonly address: string;
  get<T>(key: string): T | undefined;
  set(key: string, value: unknown): void;
  delete(key: string): void;
  /** All capabilities of an entry; of a returned message also the one that it was sent by. */
  capabilitiesIn(key: string): Capability[];
  /** A capability to this machine. Messages that come by it have this context. */
  capability(context: string, options?: Limits & { use?: Use; priority?: 0 | 1 | 2 | 3 }): Capability;
  /** Ends for ever all capabilities that this machine made or narrowed with a tag. */
  revoke(tag: string): void;
  /** A sender can write an object that looks like one: ask before you believe its fields. */
  isCapability(value: unknown): value is Capability;
}

interface Message {
  readonly method: string;
  readonly value: unknown;
  /** Of the capability that it came by: `owner`, `public`, or what this machine chose. */
  readonly context: string;
  /** They are the machine's now. */
  readonly tokens: bigint;
  /** Chain time, in milliseconds since 1970. */
  readonly timeMs: number;
  /** Takes the reply, to answer later or to pass it on. What `step` returns is not sent then. */
  takeReply(): Capability | null;
}

interface Capability {
  readonly to: string;
  readonly use: Use;
  /** Null unless it is to this machine. */
  readonly context: string | null;
  /** Without a budget from the machine's own tokens, it shares that of the message at hand. */
  send(method: string, value?: unknown, options?: { reply?: Capability | null; tokens?: bigint; budget?: bigint }): void;
  narrow(limits: Limits): Capability;
}

/** `once` has no copies and is used up by a message; `linear` cannot be dropped either. */
type Use = 'many' | 'once' | 'linear';

interface Limits {
  tag?: string;
  methods?: string[];
  expiresMs?: number;
}

/** With `export const valueKinds: ValueKinds = {add: 'number'}`, other values never reach `step`. */
type ValueKinds = Readonly<Record<string, Kind>>;

/** A name, several as in `'string|null'`, a list of one kind, or an object with no other fields. */
type Kind = KindName | `${KindName}|${string}` | readonly [Kind] | { readonly [field: string]: Kind };

/** `data` has no capability in it, `copyable` only those of use `many`, `droppable` no linear one. */
type KindName = 'null' | 'boolean' | 'number' | 'integer' | 'string' | 'data' | 'copyable' | 'droppable' | 'any' | 'capability' | Use;
