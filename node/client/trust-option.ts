/** Reads the `trust` option, which every function of the library accepts in the same forms. */
import { sameBytes } from '../../protocol/bytes.ts';
import { type Genesis, networkId } from '../../protocol/ledger/genesis.ts';
import { TrustError } from '../../protocol/receipt/error.ts';
import { devTrust, parseTrust, type Trust } from '../../protocol/receipt/trust/trust.ts';
import { savedText } from '../base/saved-text.ts';
import { TableError } from '../verifier/tables/error.ts';
import { askAnyNode } from './http/any-node.ts';
import type { Client } from './http/http.ts';
import { nodeListOf } from './http/transport.ts';

/** The content of a trust file as text, bytes or JSON; the result of `parseTrust`; or `'dev'`. */
export type TrustOption = string | Uint8Array | Trust | { readonly schema: string };

/** @throws TrustError */
export function trustOf(trust: TrustOption | null | undefined): Trust | null {
  if (trust === undefined || trust === null) return null;
  if (trust === 'dev') return devTrust;
  if (typeof trust === 'string' && !trust.includes('{'))
    throw new TrustError({
      code: 'TRUST_MALFORMED',
      at: 'the option trust',
      expected: "'dev' or the content of a trust file, not its path",
    });
  if (typeof trust === 'string') return parseTrust(trust);
  if (trust instanceof Uint8Array) return parseTrust(savedText(trust) ?? '');
  return 'kind' in Object(trust) ? (trust as Trust) : parseTrust(JSON.stringify(trust));
}

/** With a list of nodes, a false genesis would make the proofs of all honest nodes look wrong. */
export function trustedGenesis(
  client: Client,
  trust: Trust | null,
  signal: AbortSignal,
): Promise<Genesis> {
  if (trust?.kind !== 'checkpoint' || !nodeListOf(client)) return client.genesis({ signal });
  const read = async (node: Client): Promise<Genesis> => {
    const genesis = await node.genesis({ signal });
    if (sameBytes(networkId(genesis), trust.network)) return genesis;
    throw new TableError('AUDIT_OTHER_NETWORK', `the node at ${node.url} is on another network`);
  };
  return askAnyNode(client, read, { signal });
}

/** Relaxes the policy in a node's trust file, since the reader did not choose that policy. */
export function anyTerms(trust: Trust): Trust {
  return { ...trust, policy: { ...trust.policy, loss: '0.1', adversary: '1/20' } };
}
