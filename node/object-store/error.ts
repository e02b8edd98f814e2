/** The errors of object stores. */
import { ProtocolError } from '../../protocol/errors.ts';
import { plainText } from '../base/text.ts';

const codes = [
  'OBJECT_ANSWER',
  'OBJECT_CHANGED',
  'OBJECT_CREDENTIALS',
  'OBJECT_DENIED',
  'OBJECT_MISSING',
  'OBJECT_NAME',
  'OBJECT_NOT_ALLOWED',
  'OBJECT_REDIRECTED',
  'OBJECT_UNREACHABLE',
] as const;
export type StoreErrorCode = (typeof codes)[number];

export type StoreErrorDetail = {
  readonly code: StoreErrorCode;
  /** The object or prefix; for `OBJECT_CREDENTIALS`, the file. */
  readonly url: string;
};

/** An object that cannot be read or written. The message is one line and contains no secrets. */
export class StoreError extends ProtocolError<StoreErrorDetail> {
  /** What went wrong, without the URL. */
  readonly reason: string;

  constructor(code: StoreErrorCode, url: string, reason: string, cause?: unknown) {
    const shown = shownUrl(url);
    const line = plainText(reason, 600);
    super({ code, url: shown }, `${shown}: ${line}`, cause === undefined ? undefined : { cause });
    this.reason = line;
  }
}

/** The bucket exists and can be listed, but has no object under the prefix. */
export class EmptyPrefixError extends StoreError {
  constructor(url: string) {
    super('OBJECT_MISSING', url, 'there is no object with this name or prefix');
  }
}

/** Whether an object may not exist. Without permission to list, a missing key is reported as denied. */
export function isInaccessible(error: unknown): boolean {
  return error instanceof StoreError && ['OBJECT_MISSING', 'OBJECT_DENIED'].includes(error.code);
}

/**
 * Encodes an error as the reason of a subtask's outcome: `CODE URL: REASON`. Workers send this format to
 * their seat, which may run another release, so it must not change.
 */
export function errorReason({ code, detail, reason }: StoreError): string {
  return `${code} ${detail.url}: ${reason}`;
}

/** Decodes such a reason. @param url - The object to name if the reason has another format. */
export function reasonError(reason: string, url: string): StoreError {
  const [, code, named = url, details = reason] = /(OBJECT_\w+) (.*?): (.*)/.exec(reason) ?? [];
  return new StoreError(codes.find((one) => one === code) ?? 'OBJECT_UNREACHABLE', named, details);
}

/** A name without the parts of a URL that may contain secrets: the user info and the query. */
export function shownUrl(url: string): string {
  const bare = url.startsWith('s3://') ? url : url.replace(/\?.*/s, '?…');
  return plainText(bare.replace(/^(\w+:\/\/)[^/]*@/, '$1'), 300);
}
