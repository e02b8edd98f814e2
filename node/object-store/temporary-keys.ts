/**
 * Gets temporary keys through AWS's own loaders, which also renew them.
 *
 * AWS's default chain is not used, because it ends by asking the instance metadata address.
 */

import { defaultRetryPolicy } from './access.ts';
import type { KeySource, StoreEnvironment, StoreKeys } from './credentials.ts';
import { StoreError } from './error.ts';
import { proxyPool } from './proxy.ts';

export type KeyRequest = {
  readonly profile: string;
  readonly region: string;
  readonly environment: StoreEnvironment;
};

/** The keys of a profile with SSO, a role, `credential_process` or `aws login`. */
export async function profileKeys(
  files: { readonly filepath: string; readonly configFilepath: string },
  request: KeyRequest,
): Promise<KeySource> {
  const { fromIni } = await import('@aws-sdk/credential-provider-ini');
  const { profile } = request;
  const load = fromIni({ ...files, ...clientOptions(request), profile, ignoreCache: true });
  // The loader for `aws login` takes its region only from here.
  const callerClientConfig = { region: async () => request.region };
  return keySource(
    () => load({ callerClientConfig }),
    files.configFilepath,
    `the profile ${profile}`,
  );
}

/** The keys of a role that is assumed with a token file, as in Kubernetes. */
export async function webIdentityKeys(
  role: { readonly roleArn: string; readonly webIdentityTokenFile: string },
  request: KeyRequest,
): Promise<KeySource> {
  const { fromTokenFile } = await import('@aws-sdk/credential-provider-web-identity');
  const load = fromTokenFile({ ...role, ...clientOptions(request) });
  return keySource(load, role.webIdentityTokenFile, `the role ${role.roleArn}`);
}

/** The region and the defaults mode are explicit, so that neither is looked up in instance metadata. */
function clientOptions({ profile, region, environment }: KeyRequest) {
  const pool = proxyPool('https:', environment);
  const requestHandler = {
    connectionTimeout: defaultRetryPolicy.idleMs,
    socketTimeout: defaultRetryPolicy.idleMs,
    ...(pool && { httpsAgent: pool }),
  };
  const clientConfig = { profile, requestHandler, defaultsMode: 'standard' } as const;
  return { clientConfig, parentClientConfig: { ...clientConfig, region } };
}

function keySource(load: () => Promise<StoreKeys>, file: string, what: string): KeySource {
  return async () => {
    try {
      const { accessKeyId, secretAccessKey, sessionToken } = await load();
      return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    } catch (cause) {
      const reason = `cannot get keys for ${what}: ${(cause as Error).message}`;
      throw new StoreError('OBJECT_CREDENTIALS', file, reason, cause);
    }
  };
}
