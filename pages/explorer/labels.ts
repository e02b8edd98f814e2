/** Display text for what a node reports: job states, errors and times. */

import { jobNameMax } from '../../node/base/interfaces.ts';
import { plainText } from '../../node/base/text.ts';
import type { JobView } from '../../node/client/http/http.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { browserText } from '../browser-text.ts';
import { visible } from '../elements.ts';
import { dateText } from './date-text.ts';

/** The meaning and remedy of each code, injected by the bundler. */
declare const codes: Readonly<Record<string, readonly [meaning: string, remedy: string]>>;

/** The codes that mean that something has failed verification, also injected. */
declare const refutingCodes: readonly string[];

type StateWords = { readonly name: string; readonly sentence: string };

export const stateWords: Readonly<Record<JobView['state'], StateWords>> = {
  pending: { name: 'waiting', sentence: 'The job is waiting for the network to accept it.' },
  ordered: {
    name: 'ordered',
    sentence: 'The network is choosing validators at random.',
  },
  running: {
    name: 'running',
    sentence: 'The chosen validators are computing the job independently.',
  },
  settled: { name: 'settled', sentence: 'Enough validators agree. The result is final.' },
  failed: { name: 'failed', sentence: 'The program failed, and enough validators agree on that.' },
  expired: { name: 'expired', sentence: 'The job ended without a result.' },
  voided: { name: 'voided', sentence: 'The job could not run.' },
  cancelled: { name: 'cancelled', sentence: 'The job was canceled before it started.' },
};

/** A job's title: its name (by default its query), its command line, or its program and id. */
export function jobTitle({ id, name, program, parameters }: JobView): string {
  if (name != null) return visible(name);
  // Long parameters arrive truncated, so they cannot be parsed as JSON.
  const args = /^\{"args":\[((?:"(?:[^"\\]|\\.)*",?)+)/.exec(parameters ?? '')?.[1];
  const words = args
    ?.match(/"(?:[^"\\]|\\.)*"/g)
    ?.map((word) => word.replace(/^"([^\s\\]+)"$/, '$1'));
  const title = words ?? [program?.name ?? 'Job', id.slice(0, 8)];
  return visible(plainText(title.join(' '), jobNameMax));
}

/** An error as a sentence, with what to do about it if that can be done here. */
export function failureText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return failureSentence(error instanceof ProtocolError ? error.code : null, error.message);
}

/** The node has sent something that is provably wrong, as opposed to nothing. */
export class FalseAnswer extends Error {}

export function taskError(code: string | null, message: string): Error {
  const sentence = failureSentence(code, message);
  return refutingCodes.includes(code ?? '') ? new FalseAnswer(sentence) : new Error(sentence);
}

function failureSentence(code: string | null, message: string): string {
  const [first = '', ...rest] = visible(browserText(message));
  const remedy = codes[code ?? '']?.[1] ?? '';
  const sentence = `${first.toUpperCase()}${rest.join('')}`.replace(/[.!]?$/, '.');
  // Omit remedies meant for the command line, and remedies that the message already includes.
  const isKnown = sentence.toLowerCase().includes(remedy.toLowerCase());
  return isKnown || remedy.includes('`') ? sentence : `${sentence} ${remedy}`;
}

/** The time of day of an event, on the reader's clock, with its offset. */
export function clockText(ms: number): string {
  return dateText(ms).replace(/^\S+ /, '');
}

export const figure = (number: number | string): string => BigInt(number).toLocaleString('en');
