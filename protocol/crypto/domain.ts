/** All domain tags, which ensure that no hash or signature can have two meanings. */
import { utf8 } from '../bytes.ts';

/** Purposes for which bytes are hashed. */
export type HashDomain =
  | 'genesis'
  | 'header'
  | 'job'
  | 'item'
  | 'account'
  | 'beacon'
  | 'beacon-input'
  | 'leader'
  | 'leader-seed'
  | 'draw'
  | 'draw-id'
  | 'noise'
  | 'noise-context'
  | 'salt'
  | 'tree-a'
  | 'tree-b-leaf'
  | 'tree-b-node'
  | 'work'
  | 'commit'
  | 'hidden-commit'
  | 'claim-name'
  | 'claim-proof'
  | 'message'
  | 'opening'
  | 'seat-set'
  | 'state-key'
  | 'log'
  | 'dev'
  | 'vrf-possession'
  | 'transaction'
  | 'machine'
  | 'link'
  | 'invitation'
  | 'context-key'
  | 'resource'
  | 'random'
  | 'table'
  | 'table-key'
  | 'table-holder'
  | 'table-decision'
  | 'statement-salt'
  | 'collection'
  | 'entry'
  | 'seal'
  | 'region'
  | 'incarnation'
  | 'piece'
  | 'fact';

/** Purposes for which a key signs. */
export type SignatureDomain =
  | 'job'
  | 'proposal'
  | 'vote-notar'
  | 'vote-skip'
  | 'vote-final'
  | 'commit'
  | 'abstain'
  | 'reveal'
  | 'opening'
  | 'name'
  | 'publish'
  | 'lane-vote'
  | 'lane-certificate'
  | 'transaction'
  | 'consent'
  | 'ready'
  | 'seat-peer'
  | 'vote-report'
  | 'gate'
  | 'forget'
  | 'forgotten'
  | 'attest'
  | 'statement'
  | 'presence'
  | 'address'
  | 'validator-name'
  | 'entries';

/**
 * The bytes of a tag: `anwansi/1/`, its name, and a terminating zero byte.
 *
 * The terminator is added as a byte, not as the character `\0`: a script may contain that character
 * unescaped, and a web page would read it as U+FFFD, which would change every digest.
 */
export function tagBytes(name: string): Uint8Array {
  const text = utf8(`anwansi/1/${name}`);
  const bytes = new Uint8Array(text.length + 1);
  bytes.set(text);
  return bytes;
}
