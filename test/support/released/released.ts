/** The answers that a release gave, and their comparison with current ones. */
import { fileURLToPath } from 'node:url';

/** The output of a command at the release. It has several documents if the command streamed events. */
export type Answer = {
  readonly words: readonly string[];
  readonly exitCode: number;
  readonly documents: readonly Document[];
};
export type Document = {
  readonly errors?: readonly { readonly code: string }[];
  readonly data?: unknown;
};

/** The result of a command, which is in its last document. */
export const dataOf = ({ documents }: Answer) => documents.at(-1)!.data as Record<string, unknown>;
export const codeOf = ({ documents }: Answer) => documents.at(-1)!.errors?.[0]?.code;

/** Parses the output of `--json`: one document, or one event in each line. */
export const documentsIn = (out: string): Document[] =>
  (out.startsWith('{\n') ? [out] : out.trimEnd().split('\n')).map((text) => JSON.parse(text));

/** The files of release 0.1, which are not in an archive. */
export const fixtures = fileURLToPath(new URL('../../fixtures/release-0.1', import.meta.url));

/**
 * How a current answer is incompatible with the released one: fields, types, exit code or error codes.
 */
export function broken(was: Answer, is: Answer): readonly string[] {
  const codes = ({ documents }: Answer): string =>
    (documents.at(-1)?.errors ?? []).map(({ code }) => code).join();
  const faults = [...lost(was.documents, is.documents)];
  if (was.exitCode !== is.exitCode) faults.push(`exit code was ${was.exitCode}, is ${is.exitCode}`);
  if (codes(was) !== codes(is)) faults.push(`errors were ${codes(was)}, are ${codes(is)}`);
  return faults.map((fault) => `${was.words.join(' ')}: ${fault}`);
}

/** The parts of a released document that are missing or have another type. Additions are allowed. */
export function lost(was: unknown, is: unknown, at = 'it'): readonly string[] {
  if (is === undefined) return [`${at} is gone`];
  if (was === null) return [];
  const [before, now] = [was, is].map((one) => (Array.isArray(one) ? 'array' : typeof one));
  if (before !== now || is === null) return [`${at} was ${before}, is ${is === null ? is : now}`];
  if (Array.isArray(was) && Array.isArray(is)) {
    if (was.length > 0 && is.length === 0) return [`${at} is empty`];
    // A field may be null in one entry of a list and not in another.
    return is.flatMap((one, place) => {
      const each = was.map((other) => lost(other, one, `${at}[${place}]`));
      return each.some((faults) => faults.length === 0) ? [] : (each[0] ?? []);
    });
  }
  if (typeof was !== 'object') return [];
  const today = is as Readonly<Record<string, unknown>>;
  return Object.entries(was).flatMap(([name, one]) => lost(one, today[name], `${at}.${name}`));
}

/**
 * The parts of a released document that are missing or have another value. An object may have more
 * fields, and a list more entries. `because` explains a finding to a person, so it only has to remain a
 * string.
 */
export function changed(was: unknown, is: unknown, at = 'it'): readonly string[] {
  if (is === undefined) return [`${at} is gone`];
  if (Array.isArray(was) && Array.isArray(is)) {
    let next = 0;
    return was.flatMap((one, place) => {
      const found = is.findIndex((other, to) => to >= next && changed(one, other).length === 0);
      if (found < 0) return changed(one, is[next], `${at}[${place}]`);
      next = found + 1;
      return [];
    });
  }
  const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
    typeof value === 'object' && value !== null && !Array.isArray(value);
  if (isObject(was) && isObject(is))
    return Object.entries(was).flatMap(([name, one]) =>
      (name === 'because' ? lost : changed)(one, is[name], `${at}.${name}`),
    );
  return was === is ? [] : [`${at} was ${JSON.stringify(was)}, is ${JSON.stringify(is)}`];
}
