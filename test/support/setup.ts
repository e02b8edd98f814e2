/** Seeds the properties, and undoes before each test file what an earlier one left in the process that they share. */
import { sha256 } from '@noble/hashes/sha2.js';
import fc from 'fast-check';
import { observeMarks } from '../../protocol/assert.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';

// Properties try the same values in every run; SEED=N tries others.
fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) });
installSha256(sha256);
// A node survives a bug that an item runs into; a test must not.
observeMarks((line) => {
  if (line === 'L52') throw new Error('an item failed an assertion or a codec');
  if (line === 'F24') throw new Error('a job failed an assertion or a codec');
});
