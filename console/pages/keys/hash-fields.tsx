/** The fields of a hash. */
import { command } from "../../api/command.ts";
import { Button } from "../../parts/button.tsx";
import { open } from "../../parts/dialog.tsx";
import { Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { usePages } from "../../state/paging.ts";
import { escaped } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { EditPair, pairColumns } from "./pairs.tsx";
import type { Pairs } from "./pairs.tsx";
import { mayRun } from "../../state/session.ts";

export function HashFields({ of }: { readonly of: Bytes }) {
  const pages = usePages(["hash", of], async (after = "0", signal) => {
    const [cursor, flat] = await command<[string, Bytes[]]>(
      ["HSCAN", of, after, "COUNT", 100],
      signal,
    );
    const items = Array.from(
      { length: flat.length / 2 },
      (_, at) => [flat[at * 2] ?? "", flat[at * 2 + 1] ?? ""] as const,
    );
    return { items, next: cursor === "0" ? undefined : cursor };
  });
  const pairs: Pairs = { noun: "Field", set: ["HSET", of], remove: ["HDEL", of] };
  return (
    <Section
      title="Fields"
      aside={
        mayRun("hset") && (
          <Button onClick={() => open(<EditPair pairs={pairs} />)}>Set a field</Button>
        )
      }
    >
      <PagedTable
        label="Fields"
        pages={pages}
        columns={pairColumns(pairs)}
        keyOf={([name]) => escaped(name)}
        empty="The hash has no fields."
      />
    </Section>
  );
}
