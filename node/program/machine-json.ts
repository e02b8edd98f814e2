/** Reads and writes the JSON of messages so that no value is rounded, emptied or replaced. */
import { lostInJson, parseJson } from '../../protocol/json.ts';
import { MachineError } from './machine-error.ts';

/** Missing before Node 21, and in some browsers. */
const { rawJSON } = JSON as { readonly rawJSON?: (text: string) => unknown };

type Visit = (key: string, part: unknown, holder: object) => unknown;

function refuse(message: string): never {
  throw new MachineError('MESSAGE_INVALID', message);
}

/** Extracts the strings, numbers, braces and colons from valid JSON. */
function tokensOf(json: string): readonly string[] {
  return json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*|[{}:]/g) ?? [];
}

/** A canonical form shared by all spellings of a decimal number, ignoring its sign. */
function decimalOf(number: string): string {
  const [mantissa = '', exponent = 0] = number.replace(/^-/, '').split(/e/i);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return '0';
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return `${digits.slice(0, end)}e${Number(exponent) - fraction.length + digits.length - end}`;
}

/** Whether a token is a number that JavaScript would round to a different value. */
function isRounded(token: string): boolean {
  return /^[-\d]/.test(token) && decimalOf(token) !== decimalOf(String(Number(token)));
}

/**
 * Parses JSON that a user typed.
 * @throws SyntaxError; MachineError MESSAGE_INVALID if part of it would be lost
 */
export function typedValue(json: string): unknown {
  const value = parseJson(json);
  const tokens = tokensOf(json);
  const fields: Set<string>[] = [];
  for (const [at, token] of tokens.entries()) {
    if (isRounded(token))
      refuse(`${token} would be rounded to ${Number(token)}: write it as a string, "${token}"`);
    if (token === '{') fields.push(new Set());
    if (token === '}') fields.pop();
    if (tokens[at + 1] !== ':') continue;
    const known = fields.at(-1)!;
    const name = JSON.parse(token);
    if (known.has(name)) refuse(`the field ${token} is given twice`);
    known.add(name);
  }
  return value;
}

/**
 * Parses JSON from the network. A number that would be rounded is returned as a `JSON.rawJSON`.
 * @throws SyntaxError; MachineError MESSAGE_INVALID if that is needed but the runtime lacks it
 */
export function receivedValue(json: string, visit: Visit): unknown {
  const value = JSON.parse(json, function (key, part, { source = '' }: { source?: string } = {}) {
    return isRounded(source) ? rawJSON?.(source) : visit(key, part, this);
  });
  const rounded = rawJSON === undefined ? tokensOf(json).find(isRounded) : undefined;
  if (rounded !== undefined)
    refuse(`this version of JavaScript would round ${rounded}, in the value ${json}`);
  return value;
}

/**
 * Serializes plain data as JSON. `undefined` becomes null, and undefined fields are omitted.
 * @throws MachineError MESSAGE_INVALID for anything other than plain data
 */
export function sentJson(data: unknown, visit: Visit = (_key, part) => part): string {
  try {
    return JSON.stringify(data ?? null, function (key) {
      // Use the original value, not the result of its `toJSON`.
      const part = this[key];
      const lost = part === undefined && !Array.isArray(this) ? null : lostInJson(part);
      if (lost !== null)
        refuse(
          `${key === '' ? 'the value' : `its part ${key}`} is ${lost}, which JSON does not keep`,
        );
      return Object.is(part, -0) ? (rawJSON?.('-0') ?? 0) : visit(key, part, this);
    });
  } catch (error) {
    if (error instanceof MachineError) throw error;
    return refuse(`the value is not JSON: ${(error as Error).message}`);
  }
}
