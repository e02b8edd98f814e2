// Goal: the command line, the library, the feed and the explorer work behind the shipped nginx configuration.
// Method: Debian's nginx with TLS on loopback, in front of one node of a closed network.
// Needs: nginx
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import { acceptsConnections } from '../../../node/validator/operator/port-probe.ts';
import { chromiumPath, startChromium } from '../../fixtures/browser/chromium.ts';
import { packageRoot, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { until } from '../../support/until.ts';

const nginx = '/usr/sbin/nginx';
const wallet = 'https://wallet.example';

// It needs Debian's nginx-light and openssl.
describe.skipIf(!existsSync(nginx))('behind nginx', () => {
  const { firms, place, path, cli, start, stop, advances, found, remove } = newConsortium();
  const ports = { shipped: 0, defaults: 0 };
  let server: ChildProcess;
  const url = (port = ports.shipped) => `https://localhost:${port}`;
  const environment = { NODE_EXTRA_CA_CERTS: path('fullchain.pem') };
  const remote = (line: string, port?: number) =>
    startAnwansi([...line.split(' '), '--api', url(port), '--token-file', 'app.token'], {
      place,
      environment,
    });
  const run = async (line: string) => {
    const { exitCode, out, err } = await remote(`${line} --key-file jobs.key`).ended;
    expect(exitCode, err).toBe(0);
    return Buffer.from(out).toString();
  };

  beforeAll(async () => {
    await found('--closed');
    await Promise.all(founders.map((name) => start(name, { api: { origins: [wallet] } })));
    await advances(...founders);
    const { out } = await cli('a', 'node token app --scope submit');
    writeFileSync(path('app.token'), out, { mode: 0o600 });
    const certificate =
      'req -x509 -newkey rsa:2048 -nodes -keyout privkey.pem -out fullchain.pem -subj /CN=localhost -addext subjectAltName=DNS:localhost';
    execFileSync('openssl', certificate.split(' '), { cwd: path(), stdio: 'ignore' });
    Object.assign(ports, { shipped: await freePort(), defaults: await freePort() });
    const site = (port: number) =>
      readFileSync(join(packageRoot, 'packaging/nginx.conf'), 'utf8')
        .replace('listen 443', `listen 127.0.0.1:${port}`)
        .replaceAll('/etc/ssl/anwansi', path())
        .replace('26922', String(firms.a!.apiPort));
    const sites = site(ports.shipped) + site(ports.defaults).replace(/client_max_body_size.*/, '');
    const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
      .map((name) => `${name}_temp_path ${path(name)};`)
      .join(' ');
    writeFileSync(
      path('nginx.conf'),
      `daemon off; master_process off; pid ${path('nginx.pid')}; events {} http { access_log off; ${folders}\n${sites} }`,
    );
    server = spawn(nginx, ['-e', path('nginx.log'), '-c', path('nginx.conf')], { stdio: 'ignore' });
    await until('nginx listens', () =>
      acceptsConnections({ host: '127.0.0.1', port: ports.shipped }, 1_000),
    );
    writeFileSync(path('accounts.csv'), 'id,cents,memo\n');
    const rows = Array.from(
      { length: 30_000 },
      (_, at) => `a${at},100,some text of ordinary length\n`,
    );
    appendFileSync(path('accounts.csv'), rows.join(''));
    writeFileSync(path('pay.jsonl'), '{"key":"a1","message":{"to":"a2","cents":7}}\n');
  });
  afterAll(async () => {
    if (server?.kill()) await once(server, 'exit');
    await remove();
  });

  test('commands upload more than a megabyte, and follow a job', async () => {
    await run('table create bank --from accounts.csv --key id');
    writeFileSync(path('sum.sql'), "select sum(cents) from 'accounts.csv'");
    expect(await run('sql --file sum.sql')).toContain('3000000');
  });

  test('a listed origin gets its preflight and a readable refusal, and needs the token', async () => {
    const ask = (method: string, headers: Record<string, string>) =>
      new Promise((resolve, reject) => {
        const options = { method, headers, ca: readFileSync(path('fullchain.pem')), agent: false };
        request(`${url()}/v1/status`, options, (response) =>
          resolve([response.resume().statusCode, response.headers['access-control-allow-origin']]),
        )
          .on('error', reject)
          .end();
      });
    const authorization = `Bearer ${readFileSync(path('app.token'), 'utf8').trim()}`;
    const preflight = { origin: wallet, 'access-control-request-method': 'GET' };
    expect(await ask('OPTIONS', preflight)).toEqual([204, wallet]);
    expect(await ask('GET', { origin: wallet })).toEqual([401, wallet]);
    expect(await ask('GET', { origin: wallet, authorization })).toEqual([200, wallet]);
    const other = { origin: 'https://other.example', authorization };
    expect(await ask('GET', other)).toEqual([403, undefined]);
  });

  test('a refused upload gets the status of the node, not 502', async () => {
    const options = {
      method: 'POST',
      headers: { authorization: 'Bearer wrong' },
      ca: readFileSync(path('fullchain.pem')),
      agent: false,
    };
    const body = Buffer.alloc(4_000_000);
    for (let attempt = 0; attempt < 50; attempt++) {
      const upload = request(`${url()}/v1/blobs`, options).end(body);
      const [response] = await once(upload, 'response');
      upload.on('error', () => {}).destroy();
      expect(response.statusCode).toBe(401);
    }
  });

  test('the default limit of nginx is explained', async () => {
    writeFileSync(path('large.txt'), 'x'.repeat(3_000_000));
    const { err } = await remote('data put large.txt', ports.defaults).ended;
    expect(err).toMatch(/CLIENT_PROXY_REFUSED.*client_max_body_size/);
  });

  test('the feed and the library wait out a restart of the node', async () => {
    const feed = remote('table watch bank --key-file jobs.key --since 1 --json');
    onTestFinished(() => void feed.child.kill());
    await run('table apply bank pay.jsonl');
    await until('the feed has the payment', () => feed.out().includes('"cents":107'));
    await stop('a');
    writeFileSync(
      path('app.mjs'),
      `import { readFileSync } from 'node:fs';
      import { createClient, openTables } from '${packageRoot}/node/client/index.ts';
      import { portableKeys } from '${packageRoot}/protocol/index.ts';
      const read = (file) => readFileSync(file, 'utf8').trim();
      const seen = (response) => (console.error('status', response.status), response);
      const node = createClient({
        url: '${url()}',
        token: read('app.token'),
        fetch: (...given) => fetch(...given).then(seen),
      });
      const keys = portableKeys(new Uint8Array(Buffer.from(read('jobs.key'), 'hex')));
      const tables = await openTables({ node, keys });
      await tables.apply('bank', { messages: [{ key: 'a1', message: { to: 'a2', cents: 5 } }] });`,
    );
    const app = startAnwansi([], { place, environment, script: path('app.mjs') });
    await app.says('status 502');
    await start('a');
    const { exitCode, err } = await app.ended;
    expect(exitCode, err).toBe(0);
    await until('the feed has the next payment', () => feed.out().includes('"cents":112'));
  });

  // It needs Debian's chromium.
  test.skipIf(chromiumPath === null)(
    'the explorer verifies a row, and gets its statement',
    async () => {
      const browser = await startChromium(chromiumPath!);
      onTestFinished(browser.close);
      const page = await browser.context.newPage();
      page.setDefaultTimeout(100_000);
      const devTools = await browser.context.newCDPSession(page);
      await devTools.send('Security.setIgnoreCertificateErrors', { ignore: true });
      await until('the page is built', async () => (await page.goto(url()))!.ok());
      await page.getByLabel('Token').fill(readFileSync(path('app.token'), 'utf8').trim());
      await page.keyboard.press('Enter');
      await page.getByText('Running').first().waitFor();
      await page.getByLabel('Search').fill('a29999');
      await page.keyboard.press('Enter');
      await page.getByText('Verified', { exact: true }).first().waitFor();
      await page
        .getByRole('button', { name: /statement/ })
        .first()
        .click();
      await page.getByText('Save the statement').waitFor();
      expect(await page.locator('main').innerText()).toMatch(/cents\s+100/);
    },
  );
});
