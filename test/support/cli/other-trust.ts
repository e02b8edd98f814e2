/** A trust file that no node of a test can satisfy. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createClient } from '../../../node/client/http/http.ts';
import { checkpointOf, devTrust, formatTrust } from '../../../protocol/receipt/trust/trust.ts';

/** Writes `other.json`, with the node's validators but another network id. */
export async function writeOtherTrust(directory: string, url: string): Promise<void> {
  const trust = checkpointOf(await createClient({ url }).genesis(), devTrust.policy);
  writeFileSync(
    join(directory, 'other.json'),
    formatTrust({ ...trust, network: trust.headerHash }),
  );
}
