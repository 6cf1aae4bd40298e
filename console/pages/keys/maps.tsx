/** The page for browsing a key range of the namespace's ordered map in either direction. */
import { runRedisCommand } from "../../api/command.ts";
import { Button, ToggleGroup } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { PageHeading } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { mayRunCommand } from "../../state/session.ts";
import { escapeBytes, unescapeBytes } from "../../text/bytes.ts";
import { EditPair, pairColumns } from "./pairs.tsx";
import type { NameValuePair, PairTableConfig } from "./pairs.tsx";

const ROWS = 100;
const pairs: PairTableConfig = { noun: "Key", set: ["ZSET"], remove: ["ZDEL"] };

export function Maps() {
  const [from, to, order = "up"] = ["from", "to", "order"].map(urlParam);
  const pages = usePages(["map", from, to, order], async (after, signal) => {
    const near = unescapeBytes(after ?? from ?? "*");
    const far = unescapeBytes(to ?? "*");
    const range = order === "up" ? [near, far] : [far, near, "REVERSE"];
    // Fetch one extra pair, which becomes the start of the next page.
    const found = await runRedisCommand<NameValuePair[]>(
      ["ZGETRANGE", ...range, "LIMIT", ROWS + 1],
      signal,
    );
    // "*" means an open bound, so a page cannot start at that key. Start one key earlier.
    const end = found[ROWS]?.[0] === "*" ? ROWS - 1 : ROWS;
    const next = found[end];
    return { items: found.slice(0, end), next: next && escapeBytes(next[0]) };
  });
  const empty =
    (from ?? to)
      ? "No key is in this range."
      : "The map is empty. MAP.SET key value stores a pair in it.";
  return (
    <>
      <PageHeading title="Ordered map">
        {mayRunCommand("zset") && (
          <Button
            shortcut={["n", "set a key"]}
            onClick={() => openDialog(<EditPair pairs={pairs} />)}
          >
            Set a key
          </Button>
        )}
      </PageHeading>
      <div class="toolbar">
        <FilterInput label="Start key" name="from" />
        <FilterInput label="End key" name="to" isSecond />
        <ToggleGroup<string>
          label="Order"
          options={[
            ["up", "Ascending"],
            ["down", "Descending"],
          ]}
          value={order}
          onChange={(each) => replaceUrl(currentUrlWith({ order: each }))}
        />
      </div>
      <PagedTable
        label="Pairs"
        pages={pages}
        columns={pairColumns(pairs)}
        keyOf={([key]) => escapeBytes(key)}
        empty={empty}
      />
    </>
  );
}
