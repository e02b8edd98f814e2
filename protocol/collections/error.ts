/** The error type for collections, and the reasons why a peer refuses entries. */
import { ProtocolError } from '../errors.ts';

export const refusalCodes = [
  'COLLECTION_UNKNOWN',
  'COLLECTION_ENTRY_INVALID',
  'COLLECTION_NOT_WRITER',
  'COLLECTION_FULL',
] as const;

export type EntryRefusal = {
  readonly code: (typeof refusalCodes)[number];
  readonly reason: string;
};

export type CollectionCode =
  | EntryRefusal['code']
  | 'COLLECTION_BLOB_MISSING'
  | 'COLLECTION_BUSY'
  | 'COLLECTION_CLOSED'
  | 'COLLECTION_CUT_INVALID'
  | 'COLLECTION_CUT_MISSING'
  | 'COLLECTION_DEFINITION'
  | 'COLLECTION_LISTEN'
  | 'COLLECTION_NOT_FORGOTTEN'
  | 'COLLECTION_NOT_ORDERER'
  | 'COLLECTION_NOT_OWNER'
  | 'COLLECTION_NOT_PROVED'
  | 'COLLECTION_OTHER_KIND'
  | 'COLLECTION_OTHER_STORE'
  | 'COLLECTION_PATCH'
  | 'COLLECTION_STORE_DAMAGED'
  | 'COLLECTION_UNREACHABLE'
  | 'FOLDER_NAME_TAKEN'
  | 'FOLDER_NO_VERSION'
  | 'FOLDER_UNUSABLE'
  | 'RULES_CONTESTED'
  | 'RULES_ENDLESS'
  | 'RULES_INVALID';

/** An error in an operation on a collection. */
export class CollectionError extends ProtocolError<{ readonly code: CollectionCode }> {
  constructor(code: CollectionCode, message: string, options?: ErrorOptions) {
    super({ code }, message, options);
  }
}
