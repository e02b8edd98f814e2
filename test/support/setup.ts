/** Seeds the property tests, and resets the process state that an earlier test file may have changed. */

import fc from 'fast-check';
import { installMemo } from '../../node/base/cache/memo.ts';
import { nativeSha256 } from '../../node/base/crypto.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { failOnItemFaults } from './ledger/item-faults.ts';
import { disableLawDeadline } from './programs/law-deadline.ts';
import { rewriteCache } from './rewrite-cache.ts';
import './tables/no-search-timeout.ts';

// Property tests try the same values in every run. SEED=N selects other values.
fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) });
installSha256(nativeSha256);
installMemo(rewriteCache());
// The commands that tests start must not use the developer's own node, key or trust file.
for (const name of ['API', 'KEY_FILE', 'TRUST']) delete process.env[`ANWANSI_${name}`];
failOnItemFaults();
disableLawDeadline();
