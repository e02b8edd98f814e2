/** Seeds the properties, and undoes before each test file what an earlier one left in the process that they share. */
import { sha256 } from '@noble/hashes/sha2.js';
import fc from 'fast-check';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { failOnItemFaults } from './item-faults.ts';

// Properties try the same values in every run; SEED=N tries others.
fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) });
installSha256(sha256);
failOnItemFaults();
