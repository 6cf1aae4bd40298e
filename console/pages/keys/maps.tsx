/** The page for browsing a key range of the namespace's ordered map in either direction. */
import { command } from "../../api/command.ts";
import { Button, Choice } from "../../parts/button.tsx";
import { open } from "../../parts/dialog.tsx";
import { Filter } from "../../parts/fields.tsx";
import { Head } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { here, param, replace } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { mayRun } from "../../state/session.ts";
import { escaped, unescaped } from "../../text/bytes.ts";
import { EditPair, pairColumns } from "./pairs.tsx";
import type { Pair, Pairs } from "./pairs.tsx";

const ROWS = 100;
const pairs: Pairs = { noun: "Key", set: ["ZSET"], remove: ["ZDEL"] };

export function Maps() {
  const [from, to, order = "up"] = ["from", "to", "order"].map(param);
  const pages = usePages(["map", from, to, order], async (after, signal) => {
    const near = unescaped(after ?? from ?? "*");
    const far = unescaped(to ?? "*");
    const range = order === "up" ? [near, far] : [far, near, "REVERSE"];
    // Fetch one extra pair, which becomes the start of the next page.
    const found = await command<Pair[]>(["ZGETRANGE", ...range, "LIMIT", ROWS + 1], signal);
    // "*" means an open bound, so a page cannot start at that key. Start one key earlier.
    const end = found[ROWS]?.[0] === "*" ? ROWS - 1 : ROWS;
    const next = found[end];
    return { items: found.slice(0, end), next: next && escaped(next[0]) };
  });
  const empty =
    (from ?? to)
      ? "No key is in this range."
      : "The map is empty. MAP.SET key value stores a pair in it.";
  return (
    <>
      <Head title="Ordered map">
        {mayRun("zset") && (
          <Button shortcut={["n", "set a key"]} onClick={() => open(<EditPair pairs={pairs} />)}>
            Set a key
          </Button>
        )}
      </Head>
      <div class="toolbar">
        <Filter label="Start key" name="from" />
        <Filter label="End key" name="to" isSecond />
        <Choice<string>
          label="Order"
          options={[
            ["up", "Ascending"],
            ["down", "Descending"],
          ]}
          value={order}
          onChange={(each) => replace(here({ order: each }))}
        />
      </div>
      <PagedTable
        label="Pairs"
        pages={pages}
        columns={pairColumns(pairs)}
        keyOf={([key]) => escaped(key)}
        empty={empty}
      />
    </>
  );
}
