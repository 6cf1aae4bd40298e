/** Lists the events that match a filter, with bulk actions on the selection. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { ApiParams } from "../../api/call.ts";
import type { FoundEvent } from "../../api/schemas.ts";
import { taskOperations } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { RelativeTime, Time } from "../../parts/time.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { mutationCount } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { escapeBytes, payloadOf } from "../../text/bytes.ts";
import { formatCount, formatBytes } from "../../text/numbers.ts";
import { parseFilterLine } from "../../text/filter-line.ts";
import { isHeldDueTime } from "../../text/times.ts";
import { EventActionButtons } from "./change-events.tsx";
import { DownloadButton } from "./download.tsx";
import { stateNames } from "./lifecycle.ts";
import { lastEventList } from "./neighbours.ts";
import { selectedTimeRange, TimeRange } from "./time-range.tsx";

const TAG_COLUMNS = 2;

interface Props {
  /** The topic to list. If omitted, all topics are searched. */
  readonly topic?: string | undefined;
  /** An additional filter, which the browser applies. */
  readonly isListed?: (event: FoundEvent) => boolean;
  readonly state?: string | undefined;
  readonly id?: string | undefined;
  /** The content to show if the unfiltered list is empty. */
  readonly empty: ComponentChildren;
}

export function EventList({ topic, state, id, isListed, empty }: Props) {
  const [line, from, to] = ["filter", "from", "to"].map(urlParam);
  const key = JSON.stringify(["events", topic, state, id, line, from, to, !isListed]);
  // Resolve relative times once, because a page token is only valid for its original time range.
  const span = useMemo(selectedTimeRange, [key]);
  const filter = { state, id, ...span, ...parseFilterLine(line ?? "") };
  const query: ApiParams<"searchEvents"> = {
    ...filter,
    topic,
    order: state === undefined ? "newest" : "oldest",
  };
  const search = async (more: typeof query, signal?: AbortSignal) => {
    const page = await callApi("searchEvents", { ...query, ...more }, signal);
    return isListed ? { ...page, items: page.items.filter(isListed) } : page;
  };
  const pages = usePages(key, (after, signal) =>
    search({ after, limit: 100, payloadBytesMax: 200 }, signal),
  );
  const selection = useSignal<ReadonlySet<string>>(new Set());
  const isAll = useSignal(false);
  useEffect(() => void (selection.value = new Set()), [key, mutationCount.value]);
  useEffect(() => void (isAll.value = false), [selection.value]);
  const { items, next } = pages.state.value;
  lastEventList.events = items;
  const canChange =
    topic !== undefined && (hasPermission("cancelEvents") || hasPermission("rescheduleEvents"));
  return (
    <>
      <div class="toolbar">
        <FilterInput
          label="Filter events"
          name="filter"
          example="id:welcome-  region=eu  any text"
        />
        <TimeRange />
        <DownloadButton
          name={topic ?? "events"}
          load={(after) => search({ order: "any", after, limit: 1000 })}
        />
      </div>
      {canChange && selection.value.size > 0 && (
        <div class="selection">
          <b>{isAll.value ? "All that match" : `${formatCount(selection.value.size)} selected`}</b>
          {!isAll.value && next !== undefined && hasPermission(taskOperations.start) && (
            <Button kind="link" onClick={() => (isAll.value = true)}>
              Select all that match
            </Button>
          )}
          <div class="actions">
            <EventActionButtons
              chosen={isAll.value ? { topic, filter } : { topic, ids: [...selection.value] }}
            />
          </div>
        </div>
      )}
      <PagedTable
        label="Events"
        pages={pages}
        columns={columnsOf(items, { topic, state })}
        keyOf={(event) => (topic === undefined ? `${event.topic} ${event.id}` : event.id)}
        selection={canChange ? selection : undefined}
        watched={(line ?? from ?? to ?? id) === undefined ? key : undefined}
        empty={
          (line ?? from ?? to) === undefined
            ? empty
            : "No event matches. Change the filter or the time."
        }
      />
    </>
  );
}

export const payloadColumn: Column<Pick<FoundEvent, "payload" | "payloadBase64">> = {
  title: "Payload",
  kind: "wide",
  cell: (event) => <code class="dim">{event.payload ?? escapeBytes(payloadOf(event))}</code>,
};

function columnsOf(
  items: readonly FoundEvent[],
  { topic, state }: Pick<Props, "state"> & { readonly topic: string | undefined },
): (Column<FoundEvent> | false)[] {
  // Tag columns come from the first page only, so they do not change while scrolling.
  const tags = [...new Set(items.slice(0, 100).flatMap(({ meta }) => Object.keys(meta)))].slice(
    0,
    TAG_COLUMNS,
  );
  return [
    {
      title: "Id",
      cell: (event) => (
        <a class="mono" href={pageUrl("event", { topic: event.topic, id: event.id })}>
          {event.id}
        </a>
      ),
    },
    topic === undefined && { title: "Topic", cell: (event) => event.topic },
    { title: "Due", cell: ({ dueAt }) => <Time at={dueAt} /> },
    {
      title: "From now",
      isSpare: true,
      cell: ({ dueAt }) => (
        <span class="dim">
          <RelativeTime at={isHeldDueTime(dueAt) ? undefined : dueAt} />
        </span>
      ),
    },
    state !== "pending" && {
      title: "State",
      cell: (event) => (
        <span class={event.state === "dead" ? "bad" : undefined}>
          {isHeldDueTime(event.dueAt) ? "held" : stateNames[event.state]}
        </span>
      ),
    },
    ...tags.map((tag) => ({
      title: tag,
      isSpare: true,
      cell: ({ meta }: FoundEvent) => Object.hasOwn(meta, tag) && meta[tag],
    })),
    payloadColumn,
    {
      title: "Size",
      kind: "number",
      isSpare: true,
      cell: ({ payloadBytes }) => <span class="dim">{formatBytes(payloadBytes)}</span>,
    },
  ];
}
