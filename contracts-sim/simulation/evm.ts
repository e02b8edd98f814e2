/** An Ethereum chain in this process, with one block for each transaction. */
import { createBlock } from '@ethereumjs/block';
import { createCustomCommon, Hardfork, Mainnet } from '@ethereumjs/common';
import { createLegacyTx } from '@ethereumjs/tx';
import { Account, createAddressFromPrivateKey, createAddressFromString } from '@ethereumjs/util';
import { createVM, runTx } from '@ethereumjs/vm';
import { type EvmHex, evmHex } from '../../protocol/attest/abi.ts';

export type EvmTransaction = {
  /** Absent to deploy a contract. */
  readonly to?: EvmHex;
  readonly data?: EvmHex;
  readonly value?: bigint;
  /** One of two funded accounts. Default: 0. */
  readonly from?: 0 | 1;
};

export type EvmOutcome = {
  /** Of the whole transaction, including its calldata. */
  readonly gas: number;
  readonly isReverted: boolean;
  readonly output: EvmHex;
  readonly created: EvmHex | undefined;
};

export type EvmChain = {
  readonly send: (transaction: EvmTransaction) => Promise<EvmOutcome>;
  readonly balance: (address: EvmHex) => Promise<bigint>;
  /** Moves the chain's clock forward. */
  readonly skip: (seconds: number) => Promise<void>;
};

const gasLimit = 16_000_000n;

export async function startEvm(
  chainId = 31_337,
  time = Math.floor(Date.now() / 1_000),
): Promise<EvmChain> {
  const common = createCustomCommon({ chainId }, Mainnet, { hardfork: Hardfork.Osaka });
  const vm = await createVM({ common });
  const senders = [1, 2].map((byte) => ({ key: new Uint8Array(32).fill(byte), nonce: 0 }));
  for (const { key } of senders)
    await vm.stateManager.putAccount(createAddressFromPrivateKey(key), new Account(0n, 10n ** 30n));
  let timestamp = time;
  return {
    send: async ({ from = 0, ...fields }) => {
      const sender = senders[from]!;
      const tx = createLegacyTx(
        { ...fields, nonce: sender.nonce++, gasLimit, gasPrice: 10 },
        { common },
      );
      const block = createBlock({ header: { timestamp, gasLimit } }, { common });
      const { totalGasSpent, execResult, createdAddress } = await runTx(vm, {
        tx: tx.sign(sender.key),
        block,
      });
      return {
        gas: Number(totalGasSpent),
        isReverted: execResult.exceptionError !== undefined,
        output: evmHex(execResult.returnValue),
        created: createdAddress?.toString(),
      };
    },
    balance: async (address) =>
      (await vm.stateManager.getAccount(createAddressFromString(address)))?.balance ?? 0n,
    skip: async (seconds) => {
      timestamp += seconds;
    },
  };
}
