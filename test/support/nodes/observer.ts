/** Starts a lone observer in this process, with its real servers on loopback. */
import { readFileSync, writeFileSync } from 'node:fs';
import { operatorPaths } from '../../../node/base/paths.ts';
import { settleConfig } from '../../../node/validator/operator/config.ts';
import { makeKeys } from '../../../node/validator/operator/keys.ts';
import { openLog } from '../../../node/validator/operator/log.ts';
import { servers } from '../../../node/validator/operator/servers.ts';
import { startValidator } from '../../../node/validator/operator/start.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';

/** Fixed, so that a directory can be started again. */
const genesisTimeMs = Date.now();

/** An observer with these lines under `[api]`. */
export async function startObserver(
  directory: string,
  lines = '',
  log = openLog('silent', process.stderr),
  ...more: typeof servers
) {
  const paths = await operatorPaths(directory);
  await makeKeys(paths);
  const genesis = devGenesis({
    seats: 4,
    nonce: new Uint8Array(32),
    timeMs: genesisTimeMs,
    version: defaultRules,
  });
  writeFileSync(paths.genesis, genesisCodec.encode(genesis));
  writeFileSync(paths.config, `[api]\n${lines}\n`);
  const flags = { 'network.listen': ['127.0.0.1:0'], 'api.port': 0, 'metrics.port': 0 };
  const sources = { flags, environment: {}, file: paths.config, fileGiven: true };
  const { config } = await settleConfig(sources);
  const role = 'observer';
  const options = { paths, config, genesisFile: null, log, servers: [...servers, ...more] };
  const node = await startValidator({ ...options, role });
  const [api, metrics] = node.servers.map(({ address }) => address) as [string, string];
  const bearer = { authorization: `Bearer ${readFileSync(paths.apiToken, 'utf8').trim()}` };
  const environment = { ANWANSI_DATA_DIR: paths.data, ANWANSI_API_PORT: new URL(api).port };
  return { node, api, metrics: `${metrics}/metrics`, bearer, environment };
}
