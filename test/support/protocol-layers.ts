/** The layers of protocol/ and of its ledger, which test/tidy.test.ts enforces. */

/** Folders of protocol/, low to high: a file imports its own folder or a lower row, nothing else. */
export const protocolRows = [
  ['assert', 'bytes', 'versions'],
  ['errors'],
  ['steps', 'lru', 'json'],
  ['ratio'],
  ['params'],
  ['codec'],
  ['crypto'],
  ['merkle'],
  ['algebra', 'sampling', 'collections'],
  ['wasm', 'execution', 'machine'],
  ['input'],
  ['job'],
  ['table'],
  ['account'],
  ['consensus', 'lane'],
  ['ledger'],
  ['receipt'],
  ['replica'],
  ['snapshot'],
  ['index', 'verify'],
];

/** Folders and files of protocol/ledger/, low to high, by the same rule. */
export const ledgerRows = [
  ['genesis', 'header', 'switch-certificate'],
  ['block', 'events', 'job-record', 'epoch-record'],
  ['state'],
  ['chain', 'context', 'item-fault', 'weight'],
  ['contract-calls'],
  ['epochs', 'tasks'],
  ['jobs'],
  ['machines', 'tables'],
  ['accounts', 'item-weight', 'task-scheduler'],
  ['legacy'],
  ['modules', 'state-entry'],
  ['transition'],
];
