/** What the pages of blocks, tables, versions and rows share about a table. */
import { unhex } from '../../../protocol/bytes.ts';
import { nameText } from '../components.tsx';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { ask } from '../network.ts';

export const useTable = (address: string, isLive = false) =>
  useLoad(address, () => ask.table(unhex(address)!), isLive);

export function TableLink({ address }: { readonly address: string }) {
  return (
    <a href={links.table(address)}>
      <bdi>{nameText(useTable(address).data?.name ?? address.slice(0, 12))}</bdi>
    </a>
  );
}
