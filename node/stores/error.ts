/** The errors of object stores. */
import { ProtocolError } from '../../protocol/errors.ts';
import { plainText } from '../text.ts';

export type StoreErrorCode =
  | 'OBJECT_ANSWER'
  | 'OBJECT_CHANGED'
  | 'OBJECT_CREDENTIALS'
  | 'OBJECT_DENIED'
  | 'OBJECT_MISSING'
  | 'OBJECT_NAME'
  | 'OBJECT_NOT_ALLOWED'
  | 'OBJECT_REDIRECTED'
  | 'OBJECT_UNREACHABLE';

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

/** A name without the parts of a web address that may be secrets: its user and its query. */
export function shownUrl(url: string): string {
  const bare = url.startsWith('s3://') ? url : url.replace(/\?.*/s, '?…');
  return plainText(bare.replace(/^(\w+:\/\/)[^/]*@/, '$1'), 300);
}
