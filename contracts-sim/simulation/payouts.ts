/** Runs the payout example, from the query on a development network to claims on an in-process EVM. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatEther } from 'viem/utils';
import {
  type Attestation,
  attest,
  attestSigners,
  type Client,
  type ContractSigners,
  createClient,
  sql,
} from '../../node/client/index.ts';
import { layDevNetwork, startDevTogether } from '../../node/validator/operator/dev-network.ts';
import { openLog } from '../../node/validator/operator/log.ts';
import { type EvmHex, evmHex } from '../../protocol/attest/abi.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { startEvm } from './evm.ts';
import { deploy } from './solidity.ts';

type Print = (line: string) => void;

const month = '2026-05';
const query = `select wallet, sum(plays) * 0.0001 as ether from plays where month = $month group by wallet`;
const grouped = (number: number): string => number.toLocaleString('en-US');

/** Made-up data: each wallet has plays in two months. */
function playsFile(wallets: number): Uint8Array {
  const lines = Array.from({ length: wallets }, (_, at) => {
    const wallet = evmHex(sha256(utf8(`${at}`)).subarray(0, 20));
    return `${wallet},2026-04,7\n${wallet},${month},${1 + (at % 500)}\n`;
  });
  return utf8(`wallet,month,plays\n${lines.join('')}`);
}

export async function runPayouts(wallets: number, print: Print): Promise<void> {
  const { attestation, signers } = await withNetwork(async (node) => {
    print(`Four validators run this query:\n  ${query}`);
    const tables = { plays: { name: 'plays.csv', data: playsFile(wallets) } };
    const { receipt, rows } = await sql(query, {
      node,
      tables,
      dialect: 'duckdb',
      params: { month },
    });
    print(`They verify its receipt, and sign ${grouped(rows.length)} payouts.\n`);
    return {
      attestation: await attest(receipt, { node, abi: 'address,uint128:18' }),
      signers: await attestSigners({ node }),
    };
  });
  await payOut(attestation, signers, print);
}

async function withNetwork<T>(use: (node: Client) => Promise<T>): Promise<T> {
  const root = await mkdtemp(join(tmpdir(), 'anwansi-contracts-'));
  try {
    const layout = await layDevNetwork({ root, seats: 4, nonce: randomBytes(32), apiPort: 0 });
    const network = await startDevTogether(layout, openLog('error', process.stderr));
    return await use(createClient({ url: network.api })).finally(network.stop);
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}

async function payOut(
  { result, signatures, rows, proof }: Attestation,
  { network, epoch, time, signers, lifetime }: ContractSigners,
  print: Print,
): Promise<void> {
  const chain = await startEvm();
  // A real funder computes these ids on its own computer, with `anwansi sql --local --abi`.
  const { question, params, data } = result;
  const anwansi = await deploy(chain, 'Anwansi', [network, epoch, time, signers, lifetime]);
  const payouts = await deploy(chain, 'Payouts', [anwansi.address, question]);
  const step = async (name: string, sent: Promise<number>): Promise<void> =>
    print(`${name.padEnd(44)}${grouped(await sent).padStart(8)} gas`);
  const claim = (index: number): Promise<number> =>
    payouts.call('claim', [month, index, ...rows[index]!, proof(index)]);
  const value = rows.reduce((sum, [, amount]) => sum + BigInt(amount!), 0n);
  const [first, second, third] = rows.map(([wallet]) => wallet) as [EvmHex, EvmHex, EvmHex];
  for (const to of [first, second]) await chain.send({ to, value: 1n });

  await step(
    'verify the signatures',
    anwansi.call('verify', [result, signatures, question, params, data, 0]),
  );
  await step(
    `open the month with ${formatEther(value)} ether`,
    payouts.call('open', [month, data], { value }),
  );
  await step('deliver the result', payouts.call('settle', [month, result, signatures]));
  await step('claim, as the first of 256 rows', claim(0));
  await step('claim', claim(1));
  await step('claim for a wallet that has never been used', claim(2));
  print(`\n${third} now has ${formatEther(await chain.balance(third))} ether.`);
  print(`Claiming again: ${await claim(2).catch(String)}`);
}
