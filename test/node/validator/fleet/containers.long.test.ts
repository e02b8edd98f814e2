// Goal: the Compose file and the Deployment are valid, and match the image and a fleet's files.
// Method: Compose and kubectl parse them offline. Their commands then run locally, without containers,
// with each mount replaced by its source.
// Needs: containers, nats
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { addWorker, createFleet } from '../../../../node/validator/operator/fleet-files.ts';
import { newPlace, packageRoot, script } from '../../../support/cli/anwansi-process.ts';
import { lacksNats } from '../../../support/fleet/nats.ts';

const isInstalled = (name: string): boolean =>
  (process.env.PATH ?? '').split(delimiter).some((folder) => existsSync(join(folder, name)));
const tools = ['docker-compose', 'kubectl', 'kubectl-convert'];
const lacksTools = lacksNats || (!process.env.CI && !tools.every(isInstalled));

const read = (path: string): string => readFileSync(join(packageRoot, path), 'utf8');
const compose = read('packaging/fleet.compose.yml');
const deployment = read('packaging/workers.k8s.yml');
const image = read('packaging/Containerfile');

type Service = {
  readonly entrypoint: string[] | null;
  readonly command: string[];
  readonly working_dir?: string;
  readonly volumes: { source: string; target: string }[];
};

// Needs Compose, kubectl with the convert plugin, and nats-server.
describe.skipIf(lacksTools)('the container files', () => {
  const place = newPlace();
  const at = (name: string): string => join(place.directory, name);
  const env = {
    ...{ PATH: `${place.directory}:${process.env.PATH}`, TMPDIR: place.temporary },
    ...{ HOME: at('home'), FLEET_USER: '1000:1000' },
    ...{ KUBECONFIG: at('kubeconfig'), DOCKER_HOST: `unix://${at('no.sock')}` },
  };
  // Without a configured cluster, kubectl would treat whatever listens on port 8080 as one.
  const asked: string[] = [];
  const cluster = createServer((request, response) => {
    asked.push(request.url!);
    response.writeHead(404).end();
  });

  beforeAll(async () => {
    await once(cluster.listen(0, '127.0.0.1'), 'listening');
    const server = `http://127.0.0.1:${(cluster.address() as AddressInfo).port}`;
    const settings = {
      clusters: [{ name: 'none', cluster: { server } }],
      contexts: [{ name: 'none', context: { cluster: 'none' } }],
      'current-context': 'none',
    };
    writeFileSync(env.KUBECONFIG, JSON.stringify(settings));
    symlinkSync(script, at('anwansi'));
    await createFleet(at('fleet'), '127.0.0.1', await freePort());
    await addWorker(at('fleet'), 'rack1');
  });
  afterAll(() => {
    cluster.close();
    place.remove();
    expect(asked).toEqual([]);
  });

  async function jsonOf(line: string, text: string) {
    writeFileSync(at('file.yml'), text);
    const options = { cwd: place.directory, env };
    return JSON.parse((await promisify(execFile)('sh', ['-c', line], options)).stdout);
  }
  const servicesOf = async (text: string): Promise<Record<string, Service>> =>
    (await jsonOf('docker-compose -f file.yml config --format json', text)).services;
  /** Validates a Deployment by converting it, which rejects wrong types and drops unknown fields. */
  async function podOf(text: string) {
    const written = await jsonOf(
      'kubectl patch --local -f file.yml --type merge -p {} -o json',
      text,
    );
    const known = await jsonOf(
      'kubectl-convert --local --validate=false -f file.yml -o json',
      text,
    );
    expect(known).toMatchObject(written);
    expect(known.spec.template.metadata.labels).toMatchObject(known.spec.selector.matchLabels);
    return known.spec.template.spec;
  }

  /** Starts a container's command, and resolves once its log contains `says`. */
  async function start(words: string[], mounts: Service['volumes'], says: string, cwd = '/tmp') {
    const all = [...mounts, { target: '/tmp', source: place.temporary }];
    const pattern = new RegExp(`(?<=^| )(${all.map(({ target }) => target).join('|')})`, 'g');
    const outside = (word: string): string =>
      word.replace(pattern, (path) => all.find(({ target }) => target === path)!.source);
    const [command, ...rest] = words.map(outside);
    const child = spawn(command!, rest, { cwd: outside(cwd), env });
    const ended = once(child, 'close');
    onTestFinished(async () => {
      child.kill('SIGTERM');
      await ended;
    });
    let log = '';
    child.stderr.on('data', (text) => {
      log += text;
    });
    await vi.waitFor(() => expect(log).toContain(says), { timeout: 60_000, interval: 100 });
  }

  test('fail validation if a key or a type is wrong', async () => {
    await expect(servicesOf(compose.replace('stop_grace', 'stop_grease'))).rejects.toThrow(
      /grease/,
    );
    await expect(podOf(deployment.replace('fsGroup', 'fsGrope'))).rejects.toThrow(/to match/);
    await expect(podOf(deployment.replace('replicas: 2', 'replicas: two'))).rejects.toThrow(
      /int32/,
    );
  });

  test('start a server, and workers that log in', async () => {
    const { nats, rack1 } = (await servicesOf(compose)) as Record<'nats' | 'rack1', Service>;
    const server = [...nats.entrypoint!, ...nats.command];
    await start(server, nats.volumes, 'Server is ready', nats.working_dir);
    expect([at('fleet/nats.pid'), join(place.temporary, 'nats.pid')].map(existsSync)).toEqual([
      false,
      true,
    ]);
    const entrypoint = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(image)![1]!);
    await start([...entrypoint, ...rack1.command], rack1.volumes, 'waiting for the seat');

    const { containers, volumes, securityContext } = await podOf(deployment);
    const [{ command, volumeMounts, image: name }] = containers;
    const [{ name: volume, secret }] = volumes;
    expect(image).toContain(`\nUSER ${securityContext.runAsUser}\n`);
    expect(name.split(':')[1]).toBe(JSON.parse(read('package.json')).version);
    const made = new RegExp(`secret generic ${secret.secretName} --from-file=(.*)=(.*)`);
    const [, key, file] = made.exec(read('docs/reference/fleets.md'))!;
    cpSync(at(file!), at(`secret/${key}`));
    chmodSync(at(`secret/${key}`), secret.defaultMode);
    expect(volumeMounts[0].name).toBe(volume);
    const mounts = [{ source: at('secret'), target: volumeMounts[0].mountPath }];
    await start(command, mounts, 'waiting for the seat');
    // Using the mounted secret directly fails, which is why the pod's command copies it.
    await start(['anwansi', 'worker', 'start', '--config', `/secret/${key}`], mounts, 'KEY_MODE');
    expect(existsSync(env.HOME), 'the root of the pod is read-only').toBe(false);
  });
});
