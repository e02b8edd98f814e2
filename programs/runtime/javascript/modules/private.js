// The module `anwansi:private`: checks the opening of a private field, after
// spec/protocol/private-fields.md. node/verifier/tables/opening.ts is the same check for clients.
import { taking } from '../arguments.js';
import { bytesToHex, sha256, utf8ToBytes } from './compiled-crypto.js';

// As in protocol/table/row.ts.
const keyBytesMax = 200;
const valueBytesMax = 16_384;
const depthMax = 32;

const isHex = (text, digits) =>
  typeof text === 'string' && text.length === digits && /^[0-9a-f]*$/.test(text);

const fits = (text, bytes) => 3 * text.length <= bytes || utf8ToBytes(text).length <= bytes;

const isName = (text) =>
  typeof text === 'string' && text !== '' && text.isWellFormed() && fits(text, keyBytesMax);

const isRecord = (data) =>
  typeof data === 'object' && data !== null && Object.getPrototypeOf(data) === Object.prototype;

/** The digits of the shortest decimal that parses as a positive number, nearest first, ties to even. */
function shortestDigits(number) {
  const [mantissa, exponent] = number.toExponential(99).split('e');
  const exact = mantissa.replace('.', '');
  for (const count of [15, 16, 17]) {
    const below = BigInt(exact.slice(0, count));
    const rest = exact.slice(count);
    const isAboveNearer = /^50*$/.test(rest) ? below % 2n === 1n : rest >= '5';
    const candidates = isAboveNearer ? [below + 1n, below] : [below, below + 1n];
    const found = candidates.find((one) => Number(`${one}e${exponent - count + 1}`) === number);
    if (found !== undefined) return `${found}`.replace(/0+$/, '');
  }
  throw new Error('17 digits identify every number');
}

/** As RFC 8785 requires. From 16 digits on, the engine's own text can differ, as for 2^-44. */
function numberText(number) {
  const [, front, digits, exponent] = /^(-?[0.]*)([\d.]*)(.*)$/.exec(`${number}`);
  if (Number.isInteger(number) || digits.replace('.', '').length <= 15) return `${number}`;
  const shortest = shortestDigits(Math.abs(number));
  const point = digits.indexOf('.');
  const withPoint = point < 0 ? shortest : `${shortest.slice(0, point)}.${shortest.slice(point)}`;
  return front + withPoint + exponent;
}

/** The canonical JSON of a value, or null if no row could have it. */
function canonical(value, depth) {
  if (typeof value === 'number')
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? numberText(value) : null;
  if (typeof value === 'string') return value.isWellFormed() ? JSON.stringify(value) : null;
  if (typeof value === 'boolean' || value === null) return `${value}`;
  if (depth >= depthMax) return null;
  if (Array.isArray(value)) {
    const items = Array.from(value, (item) => canonical(item, depth + 1));
    return items.includes(null) ? null : `[${items.join()}]`;
  }
  if (!isRecord(value)) return null;
  const members = Object.keys(value)
    .sort()
    .map((name) => [canonical(name, depth), canonical(value[name], depth + 1)]);
  if (members.some((member) => member.includes(null))) return null;
  return `{${members.map((member) => member.join(':')).join()}}`;
}

function isField(data) {
  if (!isRecord(data)) return false;
  const { hash, box = '', ...others } = data;
  return isHex(hash, 64) && typeof box === 'string' && Object.keys(others).length === 0;
}

function isOpening(place, stored, opening) {
  const { table, key, field } = place ?? {};
  if (!isHex(table, 64) || !isName(key) || !isName(field))
    throw new TypeError('checkOpening needs the place of the field, as { table, key, field }');
  if (!isField(stored) || !isRecord(opening)) return false;
  const isWellFormed = Object.keys(opening).length === 5 && isHex(opening.salt, 32);
  const namesPlace = opening.table === table && opening.key === key && opening.field === field;
  if (!isWellFormed || !namesPlace) return false;
  const json = canonical(opening.value, 0);
  if (json === null || !fits(json, valueBytesMax)) return false;
  const placeText = JSON.stringify(['anwansi private 1', table, key, field]);
  return bytesToHex(sha256(utf8ToBytes(`${placeText}\n${opening.salt}\n${json}`))) === stored.hash;
}

export const isPrivateField = /* @__PURE__ */ taking(1, 'isPrivateField', isField);
export const checkOpening = /* @__PURE__ */ taking(3, 'checkOpening', isOpening);
