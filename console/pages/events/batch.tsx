/** Shows the progress and children of a batch. */
import { useEffect } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { Batch, BatchChild } from "../../api/schemas.ts";
import { EmptyState, PollResult, Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { pageUrl } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { useApiPoll } from "../../state/poll.ts";
import { formatCount } from "../../text/numbers.ts";

const PAGE_ROWS = 100;
const CELL_CHARACTERS = 200;

const columns: readonly Column<BatchChild>[] = [
  {
    title: "Child",
    cell: ({ topic, id }) => (
      <a class="mono" href={pageUrl("event", { topic, id })}>
        {id}
      </a>
    ),
  },
  { title: "Topic", cell: ({ topic }) => topic },
  {
    title: "State",
    cell: ({ state }) => (state === "dead" ? <span class="bad">dead letter</span> : state),
  },
  {
    title: "Result or error",
    kind: "wide",
    cell: ({ result, error }) => (
      <code class={error ? "bad" : "dim"}>{(error ?? result)?.slice(0, CELL_CHARACTERS)}</code>
    ),
  },
];

export function BatchSection({ id, title }: { readonly id: string; readonly title: string }) {
  const poll = useApiPoll("getBatch", { id });
  return (
    <Section title={title}>
      {poll.error?.code === "NOT_FOUND" ? (
        <EmptyState>The batch does not exist, or has expired.</EmptyState>
      ) : (
        <PollResult poll={poll}>{(batch) => <Children id={id} batch={batch} />}</PollResult>
      )}
    </Section>
  );
}

function Children({ id, batch }: { readonly id: string; readonly batch: Batch }) {
  const { total, done, dead, cancelled } = batch;
  const unfinished = total - done - dead - cancelled;
  const pages = usePages(["children", id], (after, signal) =>
    callApi("listBatchChildren", { id, after, limit: PAGE_ROWS }, signal),
  );
  useEffect(() => {
    const { phase, items } = pages.state.peek();
    // Reload only if one page is loaded, or a user who has scrolled would lose their position.
    if (phase === "idle" && items.length <= PAGE_ROWS) pages.restart();
  }, [unfinished]);
  const figures = { Unfinished: unfinished, Done: done, Dead: dead, Cancelled: cancelled };
  return (
    <>
      <dl class="figures">
        {Object.entries({ Children: total, ...figures }).map(([title, value]) => (
          <div>
            <dt>{title}</dt>
            <dd class={title === "Dead" && value > 0 ? "bad" : undefined}>{formatCount(value)}</dd>
          </div>
        ))}
      </dl>
      <PagedTable
        label="Children"
        pages={pages}
        columns={columns}
        keyOf={(child) => JSON.stringify([child.topic, child.id])}
        empty="The batch has no children."
      />
    </>
  );
}
