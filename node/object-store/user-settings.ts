/** The S3 settings of a command: the `AWS_…` variables and the files in `~/.aws`. Nodes use neither. */
import { devNull } from 'node:os';
import { join } from 'node:path';
import {
  fileKeys,
  fileText,
  type KeySource,
  type KeyValues,
  keysOf,
  keyValues,
  plainName,
  type StoreEnvironment,
} from './credentials.ts';
import { StoreError } from './error.ts';
import { defaultRegion } from './names.ts';
import { type KeyRequest, profileKeys, webIdentityKeys } from './temporary-keys.ts';

export type UserSettings = {
  readonly keys: KeySource;
  readonly endpoint: string | undefined;
  readonly region: string;
};

type AwsFile = { readonly path: string; readonly text: string; readonly values: KeyValues };

type AwsSetup = {
  readonly variables: KeyValues;
  readonly config: AwsFile;
  readonly shared: AwsFile;
  /** The settings of the profile, from both files. */
  readonly values: KeyValues;
};

/** The settings with which a profile obtains its keys from elsewhere. */
const keySettings = /^(rolearn|credential(process|source)|sso(session|starturl)|loginsession)$/;

/** @throws StoreError OBJECT_CREDENTIALS */
export async function userSettings(
  environment: StoreEnvironment,
  credentialsFile: string | undefined,
): Promise<UserSettings> {
  const variables = new Map(
    Object.entries(environment).flatMap(([name, value]) =>
      name.startsWith('AWS_') && value?.trim() ? [[plainName(name), value.trim()] as const] : [],
    ),
  );
  const profile = variables.get('profile') ?? variables.get('defaultprofile') ?? 'default';
  const home = environment.HOME ?? environment.USERPROFILE;
  const readAwsFile = async (
    variable: string,
    name: string,
    isNeeded: boolean,
  ): Promise<AwsFile> => {
    const given = variables.get(variable)?.replace(/^~(?=[/\\])/, () => home ?? '~');
    const path = given ?? (home ? join(home, '.aws', name) : devNull);
    const text = (await (isNeeded ? fileText(path) : fileText(path).catch(() => null))) ?? '';
    return { path, text, values: keyValues(text, profile) };
  };
  const hasKeys = credentialsFile !== undefined || variables.has('accesskeyid');
  const config = await readAwsFile('configfile', 'config', true);
  const shared = await readAwsFile('sharedcredentialsfile', 'credentials', !hasKeys);
  const values = new Map([...config.values, ...shared.values]);
  const setup = { variables, config, shared, values };
  const endpoint = endpointOf(setup);
  const region =
    variables.get('region') ??
    variables.get('defaultregion') ??
    values.get('region') ??
    defaultRegion;
  const keys =
    credentialsFile === undefined
      ? await findKeys(setup, { profile, region, environment })
      : fileKeys(credentialsFile, profile);
  await keys();
  return { keys, endpoint, region };
}

function endpointOf({ variables, config, values }: AwsSetup): string | undefined {
  const ignore = 'ignoreconfiguredendpointurls';
  if ((variables.get(ignore) ?? values.get(ignore))?.toLowerCase() === 'true') return undefined;
  const given = variables.get('endpointurls3') ?? variables.get('endpointurl');
  const services = values.get('services');
  if (given !== undefined || services === undefined) return given ?? values.get('endpointurl');
  const section = keyValues(config.text, `services ${services}`);
  if (section.size > 0) return section.get('endpointurl') ?? values.get('endpointurl');
  const reason = `the profile refers to [services ${services}], which is missing or empty`;
  throw new StoreError('OBJECT_CREDENTIALS', config.path, reason);
}

async function findKeys(
  { variables, config, shared, values }: AwsSetup,
  request: KeyRequest,
): Promise<KeySource> {
  const { profile } = request;
  const given = keysOf(variables, 'AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY');
  if (given !== null) return async () => given;
  // Keys next to a role are only used to assume that role.
  for (const file of values.has('rolearn') ? [] : [shared, config])
    if (keysOf(file.values, file.path) !== null) return fileKeys(file.path, profile);
  if ([...values.keys()].some((name) => keySettings.test(name)))
    return profileKeys({ filepath: shared.path, configFilepath: config.path }, request);
  const roleArn = variables.get('rolearn');
  const webIdentityTokenFile = variables.get('webidentitytokenfile');
  if (roleArn && webIdentityTokenFile)
    return webIdentityKeys({ roleArn, webIdentityTokenFile }, request);
  if (!variables.has('profile') && profile === 'default') return async () => null;
  const remedy = 'set the variables that `aws configure export-credentials --format env` prints';
  throw new StoreError('OBJECT_CREDENTIALS', shared.path, `[${profile}] has no keys: ${remedy}`);
}
