/** Lists machines and shows one's state, inbox, turns and holders, as reported by the node (unverified). */

import { cutText } from '../../node/base/text.ts';
import type { Client, EntryView, MachineView } from '../../node/client/http/http.ts';
import { capabilityText, short } from '../../node/client/machines/capability-text.ts';
import { unhex } from '../../protocol/bytes.ts';
import { byId, count, element, visible } from '../elements.ts';
import { listed, lookingAt, renew } from './panel.ts';

/** Maximum rows per list, and maximum characters per entry. */
const limit = 20;
const textLengthMax = 300;

/** Returns a function that refreshes the panel. */
export function openMachines(node: Client, isSupported: () => boolean): () => void {
  const search = byId('machine-search') as HTMLInputElement;
  let chosen: string | undefined;
  const show = async (): Promise<void> => {
    const prefix = search.value.trim().toLowerCase();
    const { data, next } = await node.machines({ limit, cursor: prefix });
    const found = data.filter(({ address }) => address.startsWith(prefix));
    byId('machines-panel').hidden = prefix === '' && found.length === 0;
    chosen = /^#machine=([0-9a-f]{64})$/.exec(location.hash)?.[1] ?? chosen ?? found[0]?.address;
    renew(
      byId('machines'),
      found.map((machine) => machineRow(machine, chosen)),
    );
    const more = next?.startsWith(prefix) ? 'There are more: type an address.' : '';
    byId('machines-more').textContent = found.length === 0 ? 'No machine found.' : more;
    if (chosen !== undefined) renew(byId('machine'), await machineParts(node, unhex(chosen)!));
  };
  const look = lookingAt(isSupported, byId('machine'), show);
  search.addEventListener('input', look);
  return look;
}

function stateText({ suspended, waiting }: MachineView): string {
  if (suspended) return 'suspended';
  return waiting === 0 ? 'idle' : `${count(waiting, 'batch', 'batches')} in its inbox`;
}

function machineRow(machine: MachineView, chosen: string | undefined): HTMLElement {
  const { address } = machine;
  const link = { href: `#machine=${address}`, ariaCurrent: address === chosen ? 'true' : null };
  return element(
    'li',
    {},
    element('a', link, short(address), element('span', { className: 'hint' }, stateText(machine))),
  );
}

function capabilitiesText({ capabilities }: Pick<EntryView, 'capabilities'>): string {
  return capabilities.map((one) => ` [${capabilityText(one)}]`).join('');
}

async function machineParts(node: Client, address: Uint8Array): Promise<readonly HTMLElement[]> {
  const [machine, entries, waiting, turns, holders] = await Promise.all([
    node.machine(address),
    node.entries(address, { limit }),
    node.waiting(address, { limit }),
    node.turns(address, { limit: 5 }),
    node.holders(address, { limit }),
  ]);
  const { tokens, loss, published, lastFailure: failure } = machine;
  const open = published.length === 0 ? 'No public methods' : `Public: ${published.join(', ')}`;
  const failed = failure === null ? '' : ` Last failure: ${failure.code} ${failure.detail}`;
  const name = (text: string): HTMLElement => element('code', {}, visible(text));
  return [
    element('h2', {}, `Machine ${short(machine.address)}`),
    element('p', { className: 'hint' }, machine.address),
    element(
      'p',
      {},
      visible(
        `${tokens} tokens, error probability ${loss}, ${stateText(machine)}. ${open}.${failed}`,
      ),
    ),
    ...listed('State', entries, (entry) => [
      name(entry.key),
      `= ${cutText(entry.text, textLengthMax)}${capabilitiesText(entry)}`,
    ]),
    ...listed('Inbox', waiting, ({ from, methods, running }) => [
      name(methods.join(' ')),
      `from ${short(from)}, ${running ? 'running' : 'waiting'}`,
    ]),
    ...listed('Turns', turns, ({ job, state, height }) => [
      element('a', { href: `#job=${job}` }, `Height ${height}`),
      state,
    ]),
    ...listed('Holders', holders, (held) => [
      name(held.key),
      `of ${short(held.holder)}${capabilitiesText(held)}`,
    ]),
  ];
}
