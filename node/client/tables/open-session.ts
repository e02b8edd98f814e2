/** Opens the session that all operations on the tables of one network share. */
import { seedOf } from '../../../protocol/crypto/signature.ts';
import type { CryptoSuite } from '../../../protocol/crypto/suite.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { recent } from '../../../protocol/lru.ts';
import { devAccountSeed, type KeysOf } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isDevGenesis, parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { sharedSignal } from '../../base/async.ts';
import { withoutRepeats } from '../../base/text.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import { retryPolicyOf } from '../accounts/transaction.ts';
import { anyTerms, trustedGenesis, trustOf } from '../trust-option.ts';
import { tableEndpoints } from './endpoints.ts';
import { searchPacer } from './local/sources.ts';
import { spaceWarner } from './low-space.ts';
import type { TablesOptions } from './options.ts';
import type { TableSession } from './session.ts';

/** The number of tables to which a session can send orders without reading their heads again. */
const orderBasisCountMax = 64;
/** The number of programs that a session keeps. Each has a megabyte or two. */
const programCountMax = 16;

/** The fastest implementations that this computer has. */
type HostCrypto = { readonly suite: CryptoSuite; readonly keysOf: KeysOf };

export async function sessionOn(
  options: TablesOptions & Pick<TableSession, 'executor'>,
  { suite, keysOf }: HostCrypto,
): Promise<TableSession> {
  const { node, keys: given, onAdvice = console.warn } = options;
  const signal = sharedSignal(options.signal);
  const genesis = await trustedGenesis(node, trustOf(options.trust), signal);
  const trust = trustOf(options.trust) ?? anyTerms(parseTrust(await node.trust({ signal })));
  // Keys from a seed make the same signatures with any implementation, and the portable one is far slower.
  const seed = given === undefined ? devAccountSeed(0) : seedOf(given);
  const own = seed && keysOf(seed);
  const keys = own ? { ...(given ?? own), publicKey: own.publicKey, sign: own.sign } : given!;
  const hasKeys = isDevGenesis(genesis, keysOf) || given !== undefined;
  let executor: Promise<FiledExecutor> | undefined;
  return {
    node,
    keys: hasKeys ? keys : undefined,
    signal,
    priceLimit: options.priceLimit,
    onLowBalance: options.onLowBalance,
    allowOtherRows: options.allowOtherRows,
    advise: withoutRepeats(onAdvice),
    warnOfSpace: spaceWarner(onAdvice),
    retryPolicy: retryPolicyOf(options),
    genesis,
    trust,
    suite,
    network: networkId(genesis),
    ask: tableEndpoints(node, { signal }),
    account: keys.publicKey,
    orderBases: recent(orderBasisCountMax),
    basisReads: new Map(),
    programs: recent(programCountMax),
    paceSearch: searchPacer(),
    executor: () => (executor ??= options.executor()),
  };
}
