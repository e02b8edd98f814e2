/** Offers the network's tables as inputs of a query. */
import type { TableView } from '../../node/api-schema/table-views.ts';
import { short } from '../../node/client/machines/capability-text.ts';
import { arrange, byId, element, visible } from '../elements.ts';
import type { OfferedTable } from './worker.ts';

export type TableChoice = {
  /** Replaces the offered tables. Selected tables stay. */
  readonly offer: (tables: readonly TableView[]) => void;
  readonly offered: () => readonly OfferedTable[];
};

export function openTableChoice(): TableChoice {
  const choices = new Map<string, ReturnType<typeof choiceOf>>();
  return {
    offer: (tables) => {
      const live = tables.filter(({ deleted }) => !deleted);
      for (const [address, { box }] of choices)
        if (!box.checked && !live.some((one) => one.address === address)) choices.delete(address);
      for (const table of live)
        if (!choices.has(table.address)) choices.set(table.address, choiceOf(table));
      byId('query-tables').hidden = choices.size === 0;
      arrange(
        byId('table-choices'),
        [...choices.values()].map(({ label }) => label),
      );
    },
    offered: () =>
      [...choices].map(([address, { name, box }]) => ({ address, name, isSelected: box.checked })),
  };
}

function choiceOf({ name, owner }: TableView) {
  const query = byId('query') as HTMLTextAreaElement;
  const box = element('input', { type: 'checkbox' });
  box.addEventListener('change', () => {
    if (box.checked && query.value.trim() === '')
      query.value = `select count(*) from "${name.replaceAll('"', '""')}"`;
  });
  const hint = element('span', { className: 'hint' }, `owner ${short(owner)}`);
  return { name, box, label: element('label', {}, box, ` ${visible(name)} `, hint) };
}
