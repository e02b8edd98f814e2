/** Follows the guide to contracts on a closed network of validator processes with private keys. */

import { spawnSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { toSignedEntity, Verifier } from '@sigstore/verify';
import { concat, hashTypedData, recoverAddress, slice } from 'viem/utils';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { EvmChain } from '../../../contracts-sim/simulation/evm.ts';
import { type Contract, compile, deploy } from '../../../contracts-sim/simulation/solidity.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { attestSigners } from '../../../node/client/index.ts';
import { readAccountKey } from '../../../node/validator/operator/keys.ts';
import { type EvmHex, evmHex } from '../../../protocol/attest/abi.ts';
import type { AttestedResult } from '../../../protocol/attest/messages.ts';
import { evmSigner } from '../../../protocol/attest/signatures.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import { codeBlock, commandsOf } from '../manual/page.ts';
import { founders, newConsortium } from '../nodes/consortium.ts';
import { until } from '../until.ts';
import { typedResult } from './typed-result.ts';

const guide = 'docs/guides/contracts.md';
/** The guide's first command that contains `part`, without `anwansi`. */
const guideCommand = (part: string): string =>
  commandsOf(guide)
    .find(({ text }) => text.includes(part))!
    .text.replace('anwansi ', '');

type Signed = { result: AttestedResult; signatures: EvmHex };

const paid = '--key-file jobs.key';
const abi = '--abi address,uint128:18';
const month = '2026-05';
const settings = { network: { attest_for: 'anybody' } };
const python = '/usr/bin/python3';
const hasPython = spawnSync(python, ['-c', 'import cryptography']).status === 0;

/** Declares the tests, each of which continues the previous one. */
export function attestScenario(startChain: () => Promise<EvmChain>): void {
  const { path, cli, json, client, init, start, stop, advances, found, remove } = newConsortium();
  let chain: EvmChain;
  let anwansi: Contract;
  let may: Signed;
  const seedOf = (name: string) => readAccountKey(path(name, 'keys/seat.key'));
  const signersBecome = async (...names: string[]) => {
    const wanted = (await Promise.all(names.map(seedOf))).map((seed) =>
      evmHex(evmSigner(seed).address),
    );
    await until(`the signers are ${names}`, async () => {
      const latest = await attestSigners({ node: client('a') }).catch(() => null);
      return `${latest?.signers.toSorted()}` === `${wanted.toSorted()}`;
    });
  };
  const attested = (words: string): Promise<Signed> => json('a', `attest ${words} ${paid}`);
  const verify = ({ result, signatures }: Signed) =>
    anwansi.call('verify', [result, signatures, result.question, result.params, result.data, 0]);
  const update = () =>
    until('the contract has the latest list', async () => {
      const { out, err, exitCode } = await cli(
        'a',
        `attest --signers --epoch ${await anwansi.read('epoch')}`,
        'any',
      );
      for (const calldata of out.match(/0x\w+/g) ?? []) await anwansi.send(calldata as EvmHex);
      return exitCode === 0 && !err.includes('cannot get beyond');
    });

  afterAll(remove);
  beforeAll(async () => {
    writeFileSync(path('plays.csv'), codeBlock(guide, 'csv'));
    writeFileSync(path('payout.sql'), codeBlock(guide, 'sql'));
    await found('--closed --epoch 15s');
    await Promise.all(founders.map((name) => start(name, settings)));
    await signersBecome(...founders);
    chain = await startChain();
    const { network, epoch, time, signers, lifetime } = await json('a', guideCommand('--signers'));
    anwansi = await deploy(chain, 'Anwansi', [network, epoch, time, signers, lifetime]);
  });

  test('a payout is claimed, and forged, repeated and wrong attempts revert', async () => {
    const { ids } = await json('a', guideCommand('--local'));
    const payouts = await deploy(chain, 'Payouts', [anwansi.address, ids.question]);
    for (const one of [month, '2026-06'])
      await payouts.call('open', [one, ids.data], { value: 10n ** 18n });
    const settle = ({ result, signatures }: Signed, name = month) =>
      payouts.call('settle', [name, result, signatures], { from: 1 });
    const replaced: boolean[] = [];
    const round = async () => {
      await cli('a', `${guideCommand('--receipt')} ${paid}`);
      const { document, err } = await cli(
        'a',
        `${guideCommand('attest may.receipt')} ${paid} --json`,
      );
      replaced.push(err.includes('replacing'));
      return document.data;
    };
    for (const [file, text, by, error] of [
      ['payout.sql', '0.0001', '0.0002', 'WrongQuestion'],
      ['plays.csv', '650', '950', 'WrongData'],
    ] as const) {
      const honest = readFileSync(path(file), 'utf8');
      writeFileSync(path(file), honest.replace(text, by));
      await expect(settle(await round())).rejects.toThrow(error);
      writeFileSync(path(file), honest);
    }
    may = await round();
    expect(replaced).toEqual([false, true, true]);
    await expect(settle(may, '2026-06')).rejects.toThrow('WrongParams');
    await expect(settle({ ...may, result: { ...may.result, rows: ids.data } })).rejects.toThrow(
      'WrongSigners',
    );
    await settle(may);
    await expect(settle(may)).rejects.toThrow('NotOpen');

    const [{ index, values, proof }] = (await json('offline', guideCommand('--row'))).rows;
    const claim = (amount: bigint) =>
      payouts.call('claim', [month, index, values[0], amount, proof], { from: 1 });
    await expect(claim(BigInt(values[1]) + 1n)).rejects.toThrow('WrongRow');
    await claim(BigInt(values[1]));
    await expect(claim(BigInt(values[1]))).rejects.toThrow('AlreadyPaid');
    expect(await chain.balance(values[0])).toBe(12n * 10n ** 16n);
  });

  test('viem and the verifier agree with the statement', async () => {
    const { network, signers } = await attestSigners({ node: client('b') });
    const hash = hashTypedData(typedResult(network, may.result));
    const at = may.signatures.startsWith('0x00') ? 21 : 0;
    const signature = concat([
      slice(may.signatures, at + 1, at + 65),
      slice(may.signatures, at, at + 1),
    ]);
    expect(signers).toContain((await recoverAddress({ hash, signature })).toLowerCase());
    const report = await json(
      'offline',
      'verify may.attestation --trust trust.json --input plays.csv',
    );
    expect(report).toMatchObject({ verdict: 'verified', statement: may.result });
  });

  // It needs Debian's python3-cryptography.
  test.skipIf(!hasPython)('the Python script accepts the envelope, and no forgery', () => {
    const envelope = JSON.parse(readFileSync(path('may.dsse.json'), 'utf8'));
    const check = (changes: object, { question, params, data } = may.result) => {
      writeFileSync(path('try.json'), JSON.stringify({ ...envelope, ...changes }));
      const words = [
        '-c',
        codeBlock(guide, 'python'),
        'trust.json',
        'try.json',
        question,
        params,
        data,
      ];
      const { status, stdout, stderr } = spawnSync(python, words, { cwd: path() });
      return `${status} ${stdout}${stderr}`;
    };
    const two = envelope.signatures.slice(0, 2);
    expect(check({})).toBe(`0 2 rows with the root ${may.result.rows}\n`);
    expect(check({ signatures: [...two, ...two] })).toMatch(/^1 too few/);
    expect(
      check({ payload: btoa(atob(envelope.payload).replace('"count":2', '"count":3')) }),
    ).toMatch(/^1 too few/);
    expect(check({}, { ...may.result, data: may.result.rows })).toMatch(/^1 .*something else/);
  });

  test("Sigstore's library accepts each signature of the envelope, and no forgery", () => {
    const { payload, payloadType, signatures } = JSON.parse(
      readFileSync(path('may.dsse.json'), 'utf8'),
    );
    const publicKey = (hint: string) => ({
      publicKey: createPublicKey({
        format: 'jwk',
        key: { kty: 'OKP', crv: 'Ed25519', x: Buffer.from(hint, 'hex').toString('base64url') },
      }),
      validFor: () => true,
    });
    const trusted = {
      certificateAuthorities: [],
      timestampAuthorities: [],
      tlogs: [],
      ctlogs: [],
      publicKey,
    };
    const verifier = new Verifier(trusted, { tlogThreshold: 0, timestampThreshold: 0 });
    const check = ({ keyid, sig }: { keyid: string; sig: string }, text: string) => {
      const dsseEnvelope = {
        payloadType,
        payload: Buffer.from(text),
        signatures: [{ keyid, sig: Buffer.from(sig, 'base64') }],
      };
      const verificationMaterial = {
        content: { $case: 'publicKey', publicKey: { hint: keyid } },
        tlogEntries: [],
      };
      verifier.verify(
        toSignedEntity({
          content: { $case: 'dsseEnvelope', dsseEnvelope },
          verificationMaterial,
        } as never),
      );
    };
    expect(signatures.length).toBeGreaterThanOrEqual(3);
    for (const one of signatures) {
      check(one, atob(payload));
      expect(() => check(one, atob(payload).replace('"count":2', '"count":3'))).toThrow(
        'signature verification failed',
      );
    }
  });

  test('another account gets no signatures', async () => {
    const { err } = await cli(
      'b',
      'attest may.attestation --abi address,uint256:18 --key-file other.key',
      'any',
    );
    expect(err).toMatch(/0 of the 4 .*ATTEST_ACCOUNT/s);
  });

  test('a staged query has the ids of a local run, also after its data is deleted', async () => {
    writeFileSync(path('rates.csv'), 'month,rate\n2026-04,0.5\n2026-05,0.25\n');
    const query = `sql "select wallet, plays * rate from 'plays.csv' join 'rates.csv' using (month)" --dialect duckdb`;
    const { ids } = await json('a', `${query} --local ${abi}`);
    await cli('a', `${query} --receipt join.receipt ${paid}`);
    const { result } = await attested(`join.receipt ${abi}`);
    expect(result).toMatchObject({ ...ids, count: 3 });
    await cli('a', `job forget join.receipt ${paid}`);
    expect((await cli('a', `attest join.receipt ${abi} ${paid}`, 'any')).err).toContain(
      'ATTEST_ITEMS',
    );
    // With other types, the validators cannot answer from their caches.
    for (const words of [
      'join.attestation --abi address,uint136:18',
      'join.receipt --abi address,uint144:18 --input plays.csv rates.csv',
    ]) {
      const again = await attested(words);
      expect(again.result).toMatchObject({ data: ids.data, rows: result.rows });
      await verify(again);
    }
  });

  test('the row of a table is attested, unless its block never existed', async () => {
    writeFileSync(path('accounts.csv'), 'id,cents\nx,5\ny,7\n');
    await cli('a', `table create bank --from accounts.csv --key id ${paid} --trust trust.json`);
    await cli('a', `table get bank y --proof row.proof ${paid} --trust trust.json`);
    const words = 'row.proof --fields cents --abi string,uint64';
    const first: Signed & { start: number } = await json('a', `attest ${words} ${paid}`);
    await until(
      'the next second',
      async () => (await client('a').status()).final.timeMs >= 1_000 * (first.start + 1),
    );
    await cli('a', `table get bank y --proof row.proof ${paid} --trust trust.json`);
    const { result, signatures } = await attested(words);
    const compiled = compile('guide', (name) =>
      name === 'guide'
        ? codeBlock(guide, 'solidity')
        : readFileSync(createRequire(import.meta.url).resolve(name), 'utf8'),
    );
    const balances = await deploy(
      chain,
      'Balances',
      [anwansi.address, result.question, result.data, first.start],
      compiled,
    );
    const set = (key: string) => balances.call('set', [result, signatures, key, 7, []]);
    await expect(
      balances.call('set', [first.result, first.signatures, 'y', 7, []]),
    ).rejects.toThrow('Stale');
    await expect(set('x')).rejects.toThrow('WrongRow');
    await set('y');
    await expect(set('y')).rejects.toThrow('Stale');

    const seeds = await Promise.all(founders.map(seedOf));
    writeFileSync(path('row.proof'), postdated(readFileSync(path('row.proof')), seeds));
    await cli('offline', 'verify row.proof --trust trust.json');
    expect((await cli('a', `attest ${words} ${paid}`, 'any')).err).toMatch(
      /0 of the 4 .*ATTEST_OTHER_CHAIN/s,
    );
  });

  test('the contract follows when one validator joins and another leaves', async () => {
    const { key } = await init('e');
    await cli('a', `account send --to ${key} --tokens 1000 ${paid}`);
    await Promise.all(['a', 'b', 'c'].map((name) => cli(name, 'node admit e/validator.json')));
    await start('e', settings);
    await advances('a', 'e');
    await cli('e', 'node join');
    await signersBecome(...founders, 'e');
    await update();
    expect(await anwansi.read('seats')).toBe(5n);
    await cli('d', 'node leave');
    await signersBecome('a', 'b', 'c', 'e');
    // The lists and their signatures survive a crash.
    await stop('a', 'SIGKILL');
    await start('a', settings);
    await signersBecome('a', 'b', 'c', 'e');
    await update();
    expect(await anwansi.read('seats')).toBe(4n);
    await expect(verify(may)).rejects.toThrow('WrongSigners');
    await verify(await attested(`may.attestation --epoch ${await anwansi.read('epoch')}`));

    // The newcomer may have started from a snapshot, so it needs a new job.
    await cli('e', `${guideCommand('--receipt')} ${paid}`);
    await advances('a', 'b');
    // Without these two, a quorum needs the newcomer.
    await Promise.all([stop('c'), stop('d')]);
    const again = await attested(`may.receipt ${abi}`);
    expect(again.result.rows).toBe(may.result.rows);
    await verify(again);
    await chain.skip(15 * 86_400);
    await expect(verify(again)).rejects.toThrow('SignersExpired');
  });
}

/** Makes a row look newer, as former validators could with their keys. */
function postdated(proof: Uint8Array, seeds: readonly Uint8Array[]): Uint8Array {
  const file = tableProofCodec.decode(new Uint8Array(proof));
  const state = stateProofCodec.decode(file.state);
  const final = { ...state.final, timeMs: state.final.timeMs + 1 };
  const subject = {
    kind: 'final',
    epoch: final.epoch,
    view: final.view,
    block: headerHash(final),
  } as const;
  const votes = state.votes.map(({ seat }) => ({
    seat,
    signature: nativeKeys(seeds[seat]!).sign(voteMessage(final.network as Digest, subject, seat)),
  }));
  return tableProofCodec.encode({
    ...file,
    state: stateProofCodec.encode({ ...state, final, votes }),
  });
}
