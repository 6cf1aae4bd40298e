/** The list of batches, and the page of one batch. */
import { callApi } from "../../api/call.ts";
import type { BatchSummary } from "../../api/schemas.ts";
import { PageHeading } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { formatCount } from "../../text/numbers.ts";
import { BatchSection } from "../events/batch.tsx";

const columns: readonly Column<BatchSummary>[] = [
  {
    title: "Batch",
    cell: ({ id }) => (
      <a class="mono" href={pageUrl("batch", { id })}>
        {id}
      </a>
    ),
  },
  {
    title: "Join",
    kind: "wide",
    cell: ({ join }) => <a href={pageUrl("event", join)}>{join.topic}</a>,
  },
  { title: "Children", kind: "number", cell: ({ total }) => formatCount(total) },
  {
    title: "Unfinished",
    kind: "number",
    cell: ({ total, done, dead, cancelled }) => formatCount(total - done - dead - cancelled),
  },
  { title: "Done", kind: "number", cell: ({ done }) => formatCount(done) },
  {
    title: "Dead",
    kind: "number",
    cell: ({ dead }) => <span class={dead > 0 ? "bad" : undefined}>{formatCount(dead)}</span>,
  },
  { title: "Cancelled", kind: "number", cell: ({ cancelled }) => formatCount(cancelled) },
];

export function Batches() {
  const pages = usePages("batches", (after, signal) => callApi("listBatches", { after }, signal));
  return (
    <>
      <PageHeading title="Batches" />
      <PagedTable
        label="Batches"
        pages={pages}
        columns={columns}
        keyOf={({ id }) => id}
        watched="batches"
        empty="No batches. jobs.batch() starts one."
      />
    </>
  );
}

export function BatchPage() {
  const id = urlParam("id") ?? "";
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("batches")}>Batches</a> / batch
      </p>
      <PageHeading title={id} />
      <BatchSection id={id} title="Progress" />
    </>
  );
}
