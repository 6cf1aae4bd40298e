/** Lists the elements of a hash, list, set, sorted set or stream in a paged table. */
import { Button } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { usePages } from "../../state/paging.ts";
import { escapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import type { CollectionType } from "./collection-types.ts";
import { EditPair, maySendCommand, pairColumns } from "./pairs.tsx";

export function KeyElements({ of, type }: { readonly of: Bytes; readonly type: CollectionType }) {
  const { title, nouns, load } = type;
  const pairs = type.pairs(of);
  const pages = usePages([pairs, of], (after = "0", signal) => load(of, after, signal));
  return (
    <Section
      title={title}
      aside={
        maySendCommand(pairs.set) && (
          <Button onClick={() => openDialog(<EditPair pairs={pairs} />)}>Set a {nouns[0]}</Button>
        )
      }
    >
      <PagedTable
        label={title}
        pages={pages}
        columns={pairColumns(pairs)}
        keyOf={([name]) => escapeBytes(name)}
        empty={`The key has no ${nouns[1]}.`}
      />
    </Section>
  );
}
