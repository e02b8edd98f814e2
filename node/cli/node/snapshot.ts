/** The commands `node export` and `node import`, which move a snapshot through a file. */
import { existsSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { hex } from '../../../protocol/bytes.ts';
import { type LedgerRules, ledgerRules } from '../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import type { ProvedManifest } from '../../../protocol/snapshot/manifest.ts';
import { snapshotRequestCodec } from '../../../protocol/snapshot/wire.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { operatorPaths } from '../../base/paths.ts';
import { systemReason } from '../../base/system-error.ts';
import { validatorWarnings } from '../../base/validator-warnings.ts';
import { adoptGenesis, genesisOf } from '../../validator/operator/genesis.ts';
import { readNodeTrust } from '../../validator/operator/trust-renewal.ts';
import { installHashes } from '../../validator/runtime/hashes.ts';
import { invalidSnapshot } from '../../validator/runtime/snapshots/error.ts';
import { exportSnapshot, importSnapshot } from '../../validator/runtime/snapshots/file.ts';
import { askNode, nodeOptions } from '../connection/connect.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { checkAbsent, unwritable } from '../frame/write-files.ts';

export const nodeExport = defineCommand({
  name: 'node export',
  summary: 'Save a snapshot of a running node’s chain to a file.',
  examples: [['anwansi node export chain.snapshot', 'The node keeps running during the export.']],
  arguments: { file: { kind: 'path', describe: 'The file to create.' } },
  options: nodeOptions,
  misnamed: { '--data-dir': 'The export reads from a running node. Give its address with --api.' },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { signal } = context;
      await checkAbsent(values.file);
      const rules = await rulesOf(await client.genesis({ signal }));
      const file = await open(values.file, 'wx');
      try {
        const manifest = await exportSnapshot(
          (request) => client.snapshot(snapshotRequestCodec.encode(request), { signal }),
          rules,
          file,
        );
        printSnapshot(context, 'Exported', manifest);
      } catch (error) {
        await rm(values.file, { force: true });
        throw isSystemError(error) ? unwritable(values.file, systemReason(error), error) : error;
      } finally {
        await file.close();
      }
    }),
});

export const nodeImport = defineCommand({
  name: 'node import',
  summary: 'Verify a snapshot file, and load it into the data directory of a stopped node.',
  examples: [['anwansi node import chain.snapshot --genesis genesis.cbor', 'Then start the node.']],
  arguments: { file: { kind: 'source', describe: 'A file from `node export`.' } },
  options: {
    genesis: {
      kind: 'source',
      placeholder: 'FILE',
      describe: 'The network’s genesis, if the node has never been started.',
    },
    dataDir: dataDirOption,
  },
  run: async (context, values) => {
    const { openLevelStore } = await import('../../validator/storage/level.ts');
    const { storeDirectoryOf } = await import('../../validator/runtime/resources.ts');
    const paths = await operatorPaths(dataDirectory(context, values.dataDir));
    const genesis = await genesisOf(paths, values.genesis ?? null);
    const rules = await rulesOf(genesis.genesis);
    const trust = await readNodeTrust(paths.trust, genesis.genesis);
    const store = await openLevelStore({
      directory: storeDirectoryOf(paths.data),
      network: rules.network,
    });
    try {
      const file = await open(values.file);
      const manifest = await importSnapshot(file, store, rules, trust).finally(() => file.close());
      await adoptGenesis(paths, genesis);
      for (const sentence of validatorWarnings([manifest.signers])) context.output.warn(sentence);
      if (manifest.warning !== null) context.output.warn(manifest.warning);
      if (existsSync(paths.seatKey))
        context.output.warn(
          'if this data directory was copied back from a backup, continue with `anwansi node restore`, not `node start`',
        );
      printSnapshot(context, 'Imported', manifest);
    } catch (error) {
      throw isSystemError(error)
        ? invalidSnapshot(`${values.file}: ${systemReason(error)}`)
        : error;
    } finally {
      await store.close();
    }
  },
});

const isSystemError = (error: unknown): error is Error =>
  error instanceof Error && 'syscall' in error;

async function rulesOf(genesis: Genesis): Promise<LedgerRules> {
  await installHashes();
  return ledgerRules(genesis, nativeSuite, contractsOf(genesis));
}

function printSnapshot({ output }: Context, verb: string, { header }: ProvedManifest): void {
  const { height } = header;
  const time = new Date(header.timeMs).toISOString();
  const hash = hex(headerHash(header));
  output.result(
    { height, time, hash, stateRoot: hex(header.stateRoot) },
    `${verb} the snapshot of block ${height} (${time}), hash ${hash}`,
  );
}
