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
  /** The object or prefix; of `OBJECT_CREDENTIALS`, the file. */
  readonly url: string;
};

/** An object that cannot be read or written. Its message is one line, and holds no secret. */
export class StoreError extends ProtocolError<StoreErrorDetail> {
  constructor(code: StoreErrorCode, url: string, reason: string, cause?: unknown) {
    const shown = shownUrl(url);
    const message = `${shown}: ${plainText(reason, 400)}`;
    super({ code, url: shown }, message, cause === undefined ? undefined : { cause });
  }
}

/** An error as the reason of a subtask's outcome, which may travel from a worker to its seat. */
export function errorReason({ code, message }: StoreError): string {
  return `${code} ${message}`;
}

/** The error of such a reason. @param url - Named where the reason is another text. */
export function reasonError(reason: string, url: string): StoreError {
  const [, code, named = url, said = reason] = /(OBJECT_\w+) (.*?): (.*)/.exec(reason) ?? [];
  return new StoreError(codes.find((one) => one === code) ?? 'OBJECT_UNREACHABLE', named, said);
}

/** A name without the parts of a web address that may be secrets: its user and its query. */
export function shownUrl(url: string): string {
  const bare = url.startsWith('s3://') ? url : url.replace(/\?.*/s, '?…');
  return plainText(bare.replace(/^(\w+:\/\/)[^/]*@/, '$1'), 300);
}
