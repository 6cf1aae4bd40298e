/** A table that loads the next page when its end scrolls into view. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { PagedList } from "../state/paging.ts";
import { usePoll } from "../state/poll.ts";
import { formatCount } from "../text/numbers.ts";
import { Button } from "./button.tsx";
import { EmptyState, Loading, ErrorMessage } from "./layout.tsx";
import { Table } from "./table.tsx";
import type { TableProps } from "./table.tsx";

interface PagedProps<Row> extends Omit<TableProps<Row>, "rows"> {
  readonly pages: PagedList<Row>;
  readonly keyOf: (row: Row) => string;
  readonly empty: ComponentChildren;
  /** If set, the first page is polled for new rows, with this value as the cache key. */
  readonly watched?: unknown;
}

export function PagedTable<Row>({ pages, empty, watched, ...table }: PagedProps<Row>) {
  const { items, next, scanned, phase, error } = pages.state.value;
  const end = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (phase !== "idle" || next === undefined || error || end.current === null) return undefined;
    // A busy page receives several intersection changes in one callback, so check all of them.
    const observer = new IntersectionObserver(
      (changes) => changes.some(({ isIntersecting }) => isIntersecting) && pages.more(),
      { rootMargin: "400px" },
    );
    observer.observe(end.current);
    return () => observer.disconnect();
  }, [pages, next, phase]);
  if (phase === "first") return <Loading />;
  // Remove duplicates: a row that changed state between two requests can appear on both pages.
  const rows = [...new Map(items.map((row) => [table.keyOf(row), row])).values()];
  return (
    <>
      {watched !== undefined && !error && (
        <NewRows pages={pages} keyOf={table.keyOf} watched={watched} />
      )}
      {rows.length > 0 && <Table {...table} rows={rows} />}
      <div ref={end}>
        {error ? (
          <ErrorMessage error={error} retry={pages.more} />
        ) : next === undefined ? (
          rows.length === 0 && <EmptyState>{empty}</EmptyState>
        ) : (
          <p class="more" aria-busy={phase === "loading"}>
            {scanned > items.length && `Scanned ${formatCount(scanned)} so far. `}
            <Button onClick={pages.more}>Continue</Button>
          </p>
        )}
      </div>
    </>
  );
}

/** Shows a reload button when new rows arrive. An empty list reloads automatically. */
function NewRows<Row>({
  pages,
  keyOf,
  watched,
}: Pick<PagedProps<Row>, "pages" | "keyOf" | "watched">) {
  const { items, phase } = pages.state.value;
  const load = async (signal: AbortSignal) =>
    (await pages.load(undefined, signal)).items.map(keyOf);
  const { value: keys } = usePoll(
    ["first page", watched, items.slice(0, 100).map(keyOf)],
    load,
    4000,
  );
  const known = new Set(items.map(keyOf));
  const added = phase === "idle" ? (keys ?? []).filter((key) => !known.has(key)).length : 0;
  const isOutdated =
    phase === "idle" && keys !== undefined && items[0] !== undefined && keys[0] !== keyOf(items[0]);
  useEffect(() => void (added > 0 && items.length === 0 && pages.restart()), [keys]);
  return (
    <div class="new-rows">
      {(added > 0 || isOutdated) && items.length > 0 && (
        <Button onClick={pages.restart}>
          {added > 0 ? `${formatCount(added)}${added === 100 ? "+" : ""} new` : "List changed"}
        </Button>
      )}
    </div>
  );
}
