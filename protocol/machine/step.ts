/** One call of a machine's program: builds its JSON input and interprets its output. */
import { mark } from '../assert.ts';
import { hex, sameBytes, textOf, utf8 } from '../bytes.ts';
import { timeMsMax } from '../params.ts';
import { madeBy, narrowed } from './capability.ts';
import {
  asFields,
  asList,
  asText,
  asTexts,
  asTokens,
  asWhole,
  asWord,
  expected,
  type JsonFields,
  parseFields,
  within,
} from './json.ts';
import {
  type Capability,
  type CarriedValue,
  capabilityUses,
  keyShape,
  linkCountMax,
  type Message,
  type Update,
  updateShape,
} from './value.ts';

/** Maximum size of the output in bytes. The JSON is larger than the update that it encodes. */
const outputBytesMax = 262_144;
/** Maximum length of a program's reason for a refusal, in UTF-16 code units. */
export const reasonLengthMax = 200;

export type StepInput = {
  readonly machine: Uint8Array;
  readonly timeMs: number;
  readonly message: Message;
  readonly isUpgrade: boolean;
  /** The entries passed to the program; null for an entry that does not exist. */
  readonly entries: ReadonlyMap<string, CarriedValue | null>;
};

export type StepOutput =
  | { readonly kind: 'need'; readonly keys: readonly string[] }
  | { readonly kind: 'refuse'; readonly reason: string }
  | { readonly kind: 'done'; readonly update: Update };

/** A capability that a program can refer to by number, and the key of the entry that it came from. */
type Handle = { readonly capability: Capability; readonly key: string | null };

/**
 * Returns the input bytes of a call and a parser for its output. The parser throws `Unexpected`.
 * @see spec/protocol/machine.md U10, U11
 */
export function stepCall({ machine, timeMs, message, isUpgrade, entries }: StepInput): {
  readonly input: Uint8Array;
  readonly read: (output: Uint8Array) => StepOutput;
} {
  mark('U10');
  const handles: Handle[] = [];
  const shown = (capability: Capability, key: string | null) => ({
    handle: handles.push({ capability, key }) - 1,
    to: hex(capability.to),
    use: capability.use,
    context: sameBytes(capability.to, machine) ? capability.context : null,
  });
  const shownValue = ({ text, capabilities }: CarriedValue, key: string | null) => ({
    text,
    capabilities: capabilities.map((one) => shown(one, key)),
  });
  const input = JSON.stringify({
    machine: hex(machine),
    timeMs,
    upgrade: isUpgrade,
    method: message.method,
    context: message.to.context,
    tokens: `${message.tokens}`,
    value: shownValue(message.value, null),
    reply: message.reply && shown(message.reply, null),
    entries: [...entries].map(([key, value]) => [key, value && shownValue(value, key)]),
  });
  return { input: utf8(input), read: (output) => readOutput(output, machine, handles) };
}

function readOutput(
  output: Uint8Array,
  machine: Uint8Array,
  handles: readonly Handle[],
): StepOutput {
  mark('U11');
  if (output.length > outputBytesMax) expected(`at most ${outputBytesMax} bytes`);
  const said = parseFields(textOf(output));
  if (said.need !== undefined) {
    const keys = asTexts(said.need, 'need').map((key) => within(keyShape, key, 'a key'));
    return { kind: 'need', keys };
  }
  if (said.refuse !== undefined) {
    const reason = asText(said.refuse, 'refuse').slice(0, reasonLengthMax).toWellFormed();
    return { kind: 'refuse', reason };
  }
  const uses = new Set<string>();
  const capability = (data: unknown, depth = 0): Capability => {
    const fields = asFields(data, 'a capability');
    if (fields.handle !== undefined) {
      const handle = handles[asWhole(fields.handle, 'handle', handles.length - 1)]!;
      if (handle.key !== null) uses.add(handle.key);
      return handle.capability;
    }
    const { tag, ...limits } = narrowingOf(fields);
    if (depth >= linkCountMax) expected(`at most ${linkCountMax} links`);
    if (fields.of !== undefined)
      return narrowed(capability(fields.of, depth + 1), machine, { tag, ...limits });
    return {
      ...madeBy(machine, asText(fields.context, 'context'), tag),
      ...limits,
      use: asWord(fields.use ?? 'many', 'use', capabilityUses),
      priority: asWhole(fields.priority ?? 0, 'priority', 3),
    };
  };
  const value = (data: unknown): CarriedValue => {
    const { text, capabilities } = asFields(data, 'a value');
    return {
      text: asText(text, 'text'),
      capabilities: asList(capabilities, 'capabilities').map((one) => capability(one)),
    };
  };
  const writes = asList(said.writes, 'writes').map((write) => {
    const [key, data] = asList(write, 'a write');
    return { key: asText(key, 'a key'), value: data === null ? null : value(data) };
  });
  const sends = asList(said.sends, 'sends').map((data): Message => {
    const fields = asFields(data, 'a message');
    return {
      to: capability(fields.to),
      method: asText(fields.method, 'method'),
      value: value(fields.value),
      tokens: asTokens(fields.tokens ?? '0', 'tokens'),
      budget: asTokens(fields.budget ?? '0', 'budget'),
      reply: fields.reply == null ? null : capability(fields.reply),
    };
  });
  const update = { writes, uses: [...uses], sends, revokes: asTexts(said.revokes, 'revokes') };
  return { kind: 'done', update: within(updateShape, update, 'the update') };
}

function narrowingOf({ tag, methods, expiresMs }: JsonFields) {
  return {
    tag: asText(tag ?? '', 'tag'),
    methods: methods == null ? null : asTexts(methods, 'methods'),
    expiresMs: expiresMs == null ? null : asWhole(expiresMs, 'expiresMs', timeMsMax),
  };
}
