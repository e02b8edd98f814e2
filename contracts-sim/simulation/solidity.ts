/** Compiles, deploys and calls the Solidity contracts. */
import { readFileSync } from 'node:fs';
import solc from 'solc';
import type { Abi } from 'viem';
import {
  decodeErrorResult,
  decodeFunctionResult,
  encodeDeployData,
  encodeFunctionData,
} from 'viem/utils';
import type { EvmHex } from '../../protocol/attest/abi.ts';
import type { EvmChain, EvmOutcome, EvmTransaction } from './evm.ts';

type Compiled = Record<
  string,
  { readonly abi: Abi; readonly evm: { readonly bytecode: { readonly object: string } } }
>;

/** A transaction that reverts throws an error whose message is the name of the contract's error. */
export type Contract = {
  readonly address: EvmHex;
  /** Returns the gas. */
  readonly call: (
    name: string,
    args: readonly unknown[],
    options?: EvmTransaction,
  ) => Promise<number>;
  readonly send: (calldata: EvmHex) => Promise<number>;
  readonly read: (name: string) => Promise<unknown>;
};

/** Compiles a file and its imports. Warnings count as errors. */
export function compile(file: string, read: (path: string) => string): Compiled {
  const input = {
    language: 'Solidity',
    sources: { [file]: { content: read(file) } },
    settings: {
      optimizer: { enabled: true, runs: 200 },
      outputSelection: { '*': { '*': ['abi', 'evm.bytecode.object'] } },
    },
  };
  const output = solc.compile(JSON.stringify(input), {
    import: (path: string) => ({ contents: read(path) }),
  });
  const { errors = [], contracts } = JSON.parse(output);
  if (errors.length > 0) throw new Error(errors[0].formattedMessage);
  return Object.assign({}, ...Object.values(contracts));
}

let example: Compiled | undefined;

function exampleContracts(): Compiled {
  example ??= compile('Payouts.sol', (path) =>
    readFileSync(new URL(`../evm/${path}`, import.meta.url), 'utf8'),
  );
  return example;
}

export async function deploy(
  chain: EvmChain,
  name: string,
  args: readonly unknown[],
  compiled = exampleContracts(),
): Promise<Contract> {
  const { abi, evm } = compiled[name]!;
  const run = async (transaction: EvmTransaction): Promise<EvmOutcome> => {
    const outcome = await chain.send(transaction);
    if (!outcome.isReverted) return outcome;
    const errors = Object.values(compiled).flatMap((one) => one.abi);
    throw new Error(
      outcome.output === '0x'
        ? 'reverted'
        : decodeErrorResult({ abi: errors, data: outcome.output }).errorName,
    );
  };
  const to = (
    await run({ data: encodeDeployData({ abi, bytecode: `0x${evm.bytecode.object}`, args }) })
  ).created!;
  return {
    address: to,
    call: async (functionName, args, options) =>
      (await run({ ...options, to, data: encodeFunctionData({ abi, functionName, args }) })).gas,
    send: async (data) => (await run({ to, data })).gas,
    read: async (functionName) => {
      const { output } = await run({ to, data: encodeFunctionData({ abi, functionName }) });
      return decodeFunctionResult({ abi, functionName, data: output });
    },
  };
}
