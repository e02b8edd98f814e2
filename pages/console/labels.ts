/** Display text for what a node reports: job states, errors and times. */
import type { JobView } from '../../node/client/http/http.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { visible } from '../elements.ts';

/** The meaning and remedy of each code, injected by the bundler. */
declare const codes: Readonly<Record<string, readonly [meaning: string, remedy: string]>>;

type StateWords = { readonly name: string; readonly sentence: string };

export const stateWords: Readonly<Record<JobView['state'], StateWords>> = {
  pending: { name: 'waiting', sentence: 'It waits for a block to take it in.' },
  ordered: {
    name: 'ordered',
    sentence: 'It is in a block. The random number of the next block draws its seats.',
  },
  running: { name: 'running', sentence: 'The drawn seats compute it, each on its own.' },
  settled: { name: 'settled', sentence: 'Enough seats agree in every lane. The result is final.' },
  failed: { name: 'failed', sentence: 'The program failed, and enough seats agree on that.' },
  expired: { name: 'expired', sentence: 'It ended without a result.' },
  voided: { name: 'voided', sentence: 'It could not run.' },
  cancelled: { name: 'cancelled', sentence: 'It was withdrawn before a block took it in.' },
};

/** A job's title: the name that the submitter gave it, or the name of its program. */
export function jobTitle({ id, name, program }: JobView): string {
  return visible(name ?? program?.name ?? `Job ${id.slice(0, 8)}`);
}

/** An error as a sentence, with what to do about it if that can be done here. */
export function failureText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return failureSentence(error instanceof ProtocolError ? error.code : null, error.message);
}

export function failureSentence(code: string | null, message: string): string {
  const [first = '', ...rest] = visible(message);
  const remedy = codes[code ?? '']?.[1] ?? '';
  const sentence = `${first.toUpperCase()}${rest.join('')}`.replace(/[.!]?$/, '.');
  // Omit remedies meant for the command line, and remedies that the message already includes.
  const isKnown = sentence.toLowerCase().includes(remedy.toLowerCase());
  return isKnown || /--|`/.test(remedy) ? sentence : `${sentence} ${remedy}`;
}

/** The time of day of an event, on the reader's clock. */
export function clockText(ms: number): string {
  return new Date(ms).toLocaleTimeString(undefined, { hour12: false });
}
