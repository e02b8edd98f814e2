/** Counts the requests in an access log by status, with the standard library. */
import { allocate, result } from '../../../../programs/templates/as/source/memory';

export function anw_abi_v1(): void {}

export function anw_alloc(size: u32): usize {
  return allocate(size);
}

type Counts = Map<string, u32>;

function write(counts: Counts): u64 {
  const statuses = counts.keys().sort();
  const parts: string[] = [];
  for (let at = 0; at < statuses.length; at++)
    parts.push(`"${statuses[at]}":${counts.get(statuses[at])}`);
  const bytes = String.UTF8.encode(`{${parts.join(',')}}`);
  return result(changetype<usize>(bytes), bytes.byteLength);
}

function read(start: usize, length: u32): Counts {
  const counts: Counts = new Map();
  const text = String.UTF8.decodeUnsafe(start, length);
  const parts = text.substring(1, text.length - 1).split(',');
  for (let at = 0; at < parts.length; at++) {
    const colon = parts[at].indexOf(':');
    if (colon > 0)
      counts.set(parts[at].substring(1, colon - 1), u32.parse(parts[at].substring(colon + 1)));
  }
  return counts;
}

function add(counts: Counts, status: string, count: u32): void {
  counts.set(status, (counts.has(status) ? counts.get(status) : 0) + count);
}

export function anw_map(parameters: usize, parametersLength: u32, item: usize, length: u32): u64 {
  const counts: Counts = new Map();
  const lines = String.UTF8.decodeUnsafe(item, length).split('\n');
  for (let at = 0; at < lines.length; at++) {
    const words = lines[at].split(' ');
    if (words.length > 8 && words[8] != '') add(counts, words[8], 1);
  }
  return write(counts);
}

export function anw_combine(a: usize, aLength: u32, b: usize, bLength: u32): u64 {
  const counts = read(a, aLength);
  const others = read(b, bLength);
  const statuses = others.keys();
  for (let at = 0; at < statuses.length; at++) add(counts, statuses[at], others.get(statuses[at]));
  return write(counts);
}
