// Goal: the same as attest.whole.test.ts, on an independent Ethereum node.
// Method: ANVIL names the program. viem encodes the transactions and sends them over JSON-RPC.
// Needs: anvil
import { spawn } from 'node:child_process';
import { type BaseError, createTestClient, http, publicActions, walletActions } from 'viem';
import { afterAll, describe } from 'vitest';
import type { EvmChain } from '../../../contracts-sim/simulation/evm.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import type { EvmHex } from '../../../protocol/attest/abi.ts';
import { attestScenario } from '../../support/attest/scenario.ts';
import { until } from '../../support/until.ts';

let stop = () => true;
afterAll(() => stop());

async function startAnvil(): Promise<EvmChain> {
  const port = await freePort();
  const flags = `--host 127.0.0.1 --port ${port} --chain-id 1 --hardfork osaka`;
  const anvil = spawn(process.env.ANVIL!, flags.split(' '), { stdio: 'ignore' });
  stop = () => anvil.kill();
  const client = createTestClient({
    mode: 'anvil',
    pollingInterval: 50,
    transport: http(`http://127.0.0.1:${port}`),
  })
    .extend(publicActions)
    .extend(walletActions);
  await until('anvil answers', () => client.getChainId().then(Boolean, () => false));
  const accounts = await client.getAddresses();
  return {
    send: async ({ from = 0, ...fields }) => {
      const transaction = { ...fields, account: accounts[from]!, gas: 5_000_000n };
      // A receipt has no output, so the transaction is simulated first.
      const { data = '0x' } = await client
        .call(transaction)
        .catch((error: BaseError) => error.walk() as { data?: EvmHex });
      const hash = await client.sendTransaction({ ...transaction, chain: null });
      const { gasUsed, status, contractAddress } = await client.waitForTransactionReceipt({ hash });
      return {
        gas: Number(gasUsed),
        isReverted: status === 'reverted',
        output: data,
        created: contractAddress ?? undefined,
      };
    },
    balance: (address) => client.getBalance({ address }),
    skip: async (seconds) => {
      await client.increaseTime({ seconds });
      await client.mine({ blocks: 1 });
    },
  };
}

// It needs anvil, which `.ci/long` installs.
describe.skipIf(process.env.ANVIL === undefined)('on anvil', () => attestScenario(startAnvil));
