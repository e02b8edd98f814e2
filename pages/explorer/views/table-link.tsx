/** What the pages of blocks, tables, versions and rows share about a table. */
import { unhex } from '../../../protocol/bytes.ts';
import { links } from '../links.ts';
import { useLoad } from '../load.tsx';
import { ask } from '../network.ts';
import { nameText } from '../parts.tsx';

export const useTable = (address: string, isLive = false) =>
  useLoad(address, () => ask.table(unhex(address)!), isLive);

export function TableLink({ address }: { readonly address: string }) {
  return (
    <a href={links.table(address)}>
      <bdi>{nameText(useTable(address).data?.name ?? address.slice(0, 12))}</bdi>
    </a>
  );
}
