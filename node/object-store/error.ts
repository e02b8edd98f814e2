/** The errors of object stores. */
import { ProtocolError } from '../../protocol/errors.ts';
import { plainText } from '../text.ts';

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
  constructor(code: StoreErrorCode, url: string, reason: string, cause?: unknown) {
    const shown = shownUrl(url);
    const message = `${shown}: ${plainText(reason, 400)}`;
    super({ code, url: shown }, message, cause === undefined ? undefined : { cause });
  }
}

/** Encodes an error as the reason of a subtask's outcome, which a worker may send to its seat. */
export function errorReason({ code, message }: StoreError): string {
  return `${code} ${message}`;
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
