/** A holder's wallet. It signs requests, hands them to the gateway, and believes only proofs. */
import {
  createClient,
  createPasskey,
  createSigner,
  findPasskey,
  openRequests,
  passkeyOf,
  signerOf,
} from 'anwansi/client';

const dayMs = 86_400_000;
const listLengthMax = 500;

const element = (id) => document.getElementById(id);
const copyOf = (template) => element(template).content.cloneNode(true);
const download = async (file) => (await fetch(file)).text();
const euros = (cents) => (cents / 100).toLocaleString('en', { style: 'currency', currency: 'EUR' });
const timeOf = (ms) =>
  new Date(ms).toLocaleString('en', { dateStyle: 'medium', timeStyle: 'short' });
const describe = (id, wh) => `${(wh / 1000).toFixed(1)} kWh · ${id.replace('.', ' · ')}`;

let config;
let registry;
let signer;

/** Runs one action at a time, and shows the text that it returns. Text is never parsed as HTML. */
async function run(action) {
  element('wallet').disabled = true;
  const text = await action().catch((error) => `Error: ${error.message}`);
  element('status').textContent = text ?? '';
  element('wallet').disabled = false;
}

/** IndexedDB can store a key that no script can export. */
async function storage(use) {
  const resultOf = (request) =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  const opening = indexedDB.open('wallet');
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys');
  const database = await resultOf(opening);
  const keys = database.transaction('keys', 'readwrite').objectStore('keys');
  return resultOf(use(keys)).finally(() => database.close());
}

async function start() {
  config = JSON.parse(await download('config.json'));
  const node = createClient({ url: config.node });
  registry = await openRequests({ node, table: config.table, trust: await download('trust.json') });
  const stored = await storage((keys) => keys.get('signer'));
  if (stored) return signIn(stored.saved ? passkeyOf(stored.saved) : await signerOf(stored.keys));
  element('welcome').hidden = false;
  element('key-warning').hidden = false;
}

async function signIn(chosen) {
  signer = chosen;
  await storage((keys) => keys.put({ saved: signer.saved, keys: signer.keys }, 'signer'));
  // The browser may decline, or wait for the user, so the wallet goes on and keeps its warning.
  if (signer.keys) navigator.storage?.persist?.().catch(() => false);
  element('key-warning').hidden = !signer.keys;
  element('holder').textContent = signer.id;
  element('welcome').hidden = true;
  element('wallet').hidden = false;
  return refresh();
}

/** The proof of a range fails if the node omits, adds or changes a row. Returns any warning. */
async function refresh() {
  const [balance, owned, offers] = await Promise.all([
    registry.get(`holder:${signer.id}`),
    registry.range(`holder:${signer.id}/`, { limit: listLengthMax }),
    registry.range('offer/', { limit: listLengthMax }),
  ]);
  const nowMs = offers.blockTimeMs;
  const open = offers.rows.filter(({ value }) => value.untilMs > nowMs);
  element('balance').textContent = euros(balance.value?.cents ?? 0);
  element('certificates').replaceChildren(...owned.rows.map((row) => certificateItem(row, nowMs)));
  element('offers').replaceChildren(...open.map(offerItem));
  const extent = owned.hasMore || offers.hasMore ? `the first ${listLengthMax} rows` : 'complete';
  const time = timeOf(owned.blockTimeMs);
  element('proved').textContent = `The lists are verified and ${extent}, as of ${time}.`;
  return owned.staleWarning;
}

function certificateItem({ key, value }, nowMs) {
  const id = key.split('/')[1];
  const item = copyOf('certificate');
  item.querySelector('summary').textContent = describe(id, value.wh);
  const [transfer, offer] = item.querySelectorAll('form');
  transfer.onsubmit = () => send(id, { kind: 'transfer', to: transfer.to.value });
  offer.onsubmit = () =>
    send(id, { kind: 'offer', cents: Math.round(offer.euros.value * 100), untilMs: nowMs + dayMs });
  return item;
}

function offerItem({ key, value: { seller, wh, cents, untilMs } }) {
  const id = key.split('/')[1];
  const item = copyOf('offer');
  item.querySelector('span').textContent = describe(id, wh);
  item.querySelector('strong').textContent = euros(cents);
  item.querySelector('small').textContent = `until ${timeOf(untilMs)}`;
  const button = item.querySelector('button');
  button.textContent = seller === signer.id ? 'Withdraw' : 'Buy';
  button.onclick = () =>
    send(id, seller === signer.id ? { kind: 'withdraw' } : { kind: 'buy', cents });
  return item;
}

function send(id, body) {
  run(async () => {
    const request = await registry.sign(signer, id, body, { lifetimeMs: config.lifetimeMs });
    element('status').textContent = 'Waiting for proof of the outcome…';
    // The gateway's answer proves nothing. Even after an error, it can still submit the request.
    await relay(request).catch(({ message }) => {
      element('status').append(` The gateway has a problem (not verified): ${message}`);
    });
    const { status, reason } = await registry.outcome(request);
    const warning = await refresh().catch(() => 'The lists could not be updated.');
    const verdict = status === 'unknown' ? 'The outcome is unknown' : 'Not done (verified)';
    return `${status === 'done' ? 'Done (verified)' : `${verdict}: ${reason}`}. ${warning ?? ''}`;
  });
}

async function relay(request) {
  const signal = AbortSignal.timeout(10_000);
  const body = JSON.stringify(request);
  const response = await fetch(config.gateway, { method: 'POST', body, signal });
  if (!response.ok) throw new Error((await response.text()).slice(0, 200));
}

const choices = {
  'create-passkey': () => createPasskey({ userName: 'Solar certificates' }),
  'find-passkey': () => findPasskey(),
  // Older browsers lack Ed25519.
  'create-key': () => createSigner().catch(() => createSigner('p256')),
};
for (const [id, choose] of Object.entries(choices))
  element(id).onclick = () => run(async () => signIn(await choose()));
element('refresh').onclick = () => run(refresh);
document.onsubmit = (event) => event.preventDefault();
run(start);
