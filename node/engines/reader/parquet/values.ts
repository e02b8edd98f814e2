/** Converts Parquet's physical values by their annotations, and writes them as cells. */
import type { SchemaElement } from 'hyparquet';
import { DEFAULT_PARSERS, parseFloat16 } from 'hyparquet/src/convert.js';
import { hex } from '../../../../protocol/bytes.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import { JsonParser, jsonCell } from '../json-parser.ts';
import type { CellWriter } from '../source.ts';

export type Converter = (physical: never) => unknown;

/** The prefix of a string that is JSON already. It is a lone surrogate, so no decoded string has it. */
const jsonMark = '\ud800';
/** Far more than the 76 digits of the widest decimal type in use. */
const decimalDigitsMax = 1_000;
const ticksPerSecond = { MILLIS: 1_000n, MICROS: 1_000_000n, NANOS: 1_000_000_000n };
const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** For values that the library converts itself: those inside a VARIANT. */
export const parsers: typeof DEFAULT_PARSERS = {
  ...DEFAULT_PARSERS,
  timestampFromMilliseconds: (ticks) => timestampText(ticks, ticksPerSecond.MILLIS),
  timestampFromMicroseconds: (ticks) => timestampText(ticks, ticksPerSecond.MICROS),
  timestampFromNanoseconds: (ticks) => timestampText(ticks, ticksPerSecond.NANOS),
  dateFromDays: dateText,
};

/** The logical type, or its equivalent among the older converted types, or the physical type. */
export function typeOf({
  type,
  converted_type: converted,
  logical_type: logical,
}: SchemaElement): string {
  if (converted === 'INTERVAL') return converted;
  if (logical?.type === 'INTEGER') return logical.isSigned ? 'INT' : 'UINT';
  return logical?.type ?? converted?.replace(/_(\d+|MILLIS|MICROS)$/, '') ?? type ?? 'GROUP';
}

export type Position = 'column' | 'nested' | 'variant';

export function converterOf(element: SchemaElement, position: Position): Converter {
  const { type, converted_type: converted, logical_type: logical } = element;
  const olderUnit = converted?.endsWith('MILLIS') ? 'MILLIS' : 'MICROS';
  const perSecond = ticksPerSecond[logical && 'unit' in logical ? logical.unit : olderUnit];
  switch (typeOf(element)) {
    case 'DECIMAL': {
      const scale = logical?.type === 'DECIMAL' ? logical.scale : (element.scale ?? 0);
      if (!(Math.abs(scale) <= decimalDigitsMax)) throw new RangeError('invalid decimal scale');
      if (position === 'column') return (value) => decimalText(value, scale);
      return (value) => jsonMark + decimalText(value, scale).replace(/\.0*$|(\.\d*[1-9])0+$/, '$1');
    }
    case 'DATE':
      return dateText;
    case 'TIME':
      return (ticks: number | bigint) =>
        clockText(Number(BigInt(ticks) / perSecond), BigInt(ticks) % perSecond, perSecond);
    case 'TIMESTAMP':
      return (ticks) => timestampText(ticks, perSecond);
    case 'INT96':
      return (value: bigint) => {
        const days = (value >> 64n) - 2_440_588n;
        return timestampText(
          days * 86_400_000_000_000n + BigInt.asUintN(64, value),
          ticksPerSecond.NANOS,
        );
      };
    case 'UINT':
      return type === 'INT64' ? (value) => BigInt.asUintN(64, value) : (value) => value >>> 0;
    case 'FLOAT16':
      return parseFloat16;
    case 'UUID':
      return parsers.uuidFromBytes;
    case 'GEOMETRY':
    case 'GEOGRAPHY':
      return parsers.geometryFromBytes;
    case 'JSON':
      return jsonValue;
    case 'STRING':
    case 'UTF8':
      return parsers.stringFromBytes;
    default:
      return type?.endsWith('BYTE_ARRAY') && position !== 'variant' ? bytesText : (value) => value;
  }
}

/** The library collects a map in an object, where the key `__proto__` would be lost. */
export function safeKey<Key>(key: Key): Key | string {
  return key === '__proto__' ? jsonMark + key : key;
}

/** Older Parquet writers do not mark strings as strings. */
function bytesText(bytes: Uint8Array): string {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return `0x${hex(bytes.subarray(0, itemBytesMax))}`;
  }
}

/** A value that cannot be made compact without loss stays the string that it is. */
function jsonValue(bytes: Uint8Array): string {
  const text: string = parsers.stringFromBytes(bytes);
  if (text.length > itemBytesMax) return text;
  const parser = new JsonParser();
  try {
    const json = parser.compact(text.trimStart());
    return parser.repeatedKey === null ? jsonMark + json : text;
  } catch {
    return text;
  }
}

function decimalText(value: number | bigint | Uint8Array, scale: number): string {
  if (typeof value === 'object' && value.length > decimalDigitsMax)
    throw new RangeError('invalid decimal size');
  const units =
    typeof value === 'object' ? BigInt.asIntN(8 * value.length, BigInt(`0x0${hex(value)}`)) : value;
  if (scale <= 0) return `${BigInt(units) * 10n ** BigInt(-scale)}`;
  const digits = `${units < 0 ? -units : units}`.padStart(scale + 1, '0');
  return `${units < 0 ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** Caches the last date, because neighboring rows usually have the same one. */
let lastDate = { days: 0, text: '1970-01-01' };
/** The calendar repeats every 400 years, which extends the range of `Date`. */
const cycleDays = 146_097;
const twoDigits = Array.from({ length: 100 }, (_, value) => `${value}`.padStart(2, '0'));

function dateText(days: number): string {
  if (days === lastDate.days) return lastDate.text;
  if (Math.abs(days) === 2 ** 31 - 1) return days < 0 ? '-infinity' : 'infinity';
  const date = new Date((days % cycleDays) * 86_400_000);
  const year = date.getUTCFullYear() + 400 * Math.trunc(days / cycleDays);
  const sign = year < 0 ? '-' : year > 9_999 ? '+' : '';
  const digits = `${Math.abs(year)}`.padStart(sign === '' ? 4 : 6, '0');
  const text = `${sign}${digits}-${twoDigits[date.getUTCMonth() + 1]}-${twoDigits[date.getUTCDate()]}`;
  lastDate = { days, text };
  return text;
}

function clockText(seconds: number, ticks: bigint, perSecond: bigint): string {
  if (seconds < 0 || ticks < 0n || seconds > 86_400) throw new RangeError('invalid time of day');
  const fraction =
    ticks === 0n ? '' : `.${`${perSecond + ticks}`.slice(1).replace(/(?<!0)0+$/, '')}`;
  const minutes = Math.floor(seconds / 60);
  return `${twoDigits[Math.floor(minutes / 60)]}:${twoDigits[minutes % 60]}:${twoDigits[seconds % 60]}${fraction}`;
}

function timestampText(ticks: bigint, perSecond: bigint): string {
  if (ticks === 0x7fff_ffff_ffff_ffffn) return 'infinity';
  if (ticks === -0x7fff_ffff_ffff_ffffn) return '-infinity';
  const rest = ticks % perSecond;
  const part = rest < 0n ? rest + perSecond : rest;
  const seconds = Number((ticks - part) / perSecond);
  const days = Math.floor(seconds / 86_400);
  return `${dateText(days)} ${clockText(seconds - days * 86_400, part, perSecond)}`;
}

/** Returns the function that writes a column's converted values, other than NULL. */
export function cellOf(element: SchemaElement, writer: CellWriter): (value: never) => string {
  const type = element.repetition_type === 'REPEATED' ? 'LIST' : typeOf(element);
  if (type === 'DECIMAL') return (value) => writer.decimal(value);
  if (/^(FLOAT|DOUBLE)/.test(type)) return (value) => writer.real(value);
  if (/^U?INT(32|64)?$/.test(type)) return (value) => writer.number(`${value}`);
  return (value: unknown) => {
    if (typeof value === 'string' && value[0] !== jsonMark) return writer.string(value);
    return jsonCell(jsonText(value, itemBytesMax), writer);
  };
}

/** Stops early when the text is longer than `room`, in which case its row is refused. */
function jsonText(value: unknown, room: number): string {
  if (typeof value === 'string')
    return value[0] === jsonMark ? value.slice(1) : JSON.stringify(value);
  if (value === null || value === undefined || Number.isNaN(value)) return 'null';
  if (typeof value === 'number' && !Number.isFinite(value)) return `${Math.sign(value)}e999`;
  if (typeof value !== 'object') return `${value}`;
  if (value instanceof Uint8Array) return JSON.stringify(bytesText(value));
  let text = '';
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && text.length <= room; at++)
      text += (at === 0 ? '' : ',') + jsonText(value[at], room - text.length);
    return `[${text}]`;
  }
  for (const key of Object.keys(value)) {
    if (text.length > room) break;
    const name = JSON.stringify(key[0] === jsonMark ? key.slice(1) : key);
    text += `${text === '' ? '' : ','}${name}:${jsonText(value[key as never], room - text.length)}`;
  }
  return `{${text}}`;
}
