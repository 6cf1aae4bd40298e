/** Shows the 15-minute periods of the next 24 hours in which the most events are due. */
import { callApi } from "../../api/call.ts";
import { readTimeline } from "../../api/timeline-pages.ts";
import { EmptyState, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { RelativeTime, Time } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatApproximate, plural, sum } from "../../text/numbers.ts";

const QUARTER_MS = 900_000;
const BINS = 96;
const SHOWN = 4;
/** The maximum number of topics to include. Polling more would put too much load on the server. */
const TOPICS_MAX = 200;

interface Peak {
  readonly from: number;
  readonly to: number;
  readonly due: number;
  /** The ratio of `due` to the average of all periods. */
  readonly factor: number;
  /** The topic with the most events due in this period. */
  readonly topic: string;
}

const columns: readonly Column<Peak>[] = [
  { title: "From", cell: ({ from }) => <Time at={from} /> },
  {
    title: "Begins",
    cell: ({ from }) => (
      <span class="dim">
        <RelativeTime at={from} />
      </span>
    ),
  },
  {
    title: "Busiest topic",
    kind: "wide",
    cell: ({ topic, from, to }) => <a href={pageUrl("topic", { topic, from, to })}>{topic}</a>,
  },
  { title: "In 15 min", kind: "number", cell: ({ due }) => plural(due, "event") },
  {
    title: "vs. average",
    kind: "number",
    isSpare: true,
    cell: ({ factor }) => <span class="dim">{formatApproximate(factor)} ×</span>,
  },
];

export function UpcomingPeaks() {
  const poll = usePoll("peaks", hasPermission("getTimeline") ? loadPeaks : undefined, 40_000);
  return (
    <Section title="Next peaks">
      <PollResult poll={poll}>
        {({ peaks, note }) => (
          <>
            {peaks.length > 0 ? (
              <Table label="Next peaks" columns={columns} rows={peaks} />
            ) : (
              <EmptyState>No peak in the next 24 hours.</EmptyState>
            )}
            {note && <p class="dim">{note}</p>}
          </>
        )}
      </PollResult>
    </Section>
  );
}

async function loadPeaks(signal: AbortSignal): Promise<{ peaks: Peak[]; note: string }> {
  const from = Math.ceil(now() / QUARTER_MS) * QUARTER_MS;
  const { bins, topics, next, complete } = await readTimeline(
    { from, to: from + BINS * QUARTER_MS, bins: BINS, limit: TOPICS_MAX },
    (query) => callApi("getTimeline", query, signal),
  );
  const mean = sum(bins.map(({ due }) => due)) / BINS;
  const all = bins.map((bin, at) => {
    const topic = topics.toSorted((a, b) => (b.due[at] ?? 0) - (a.due[at] ?? 0))[0]?.topic ?? "";
    return { from: bin.from, to: bin.to, due: bin.due, factor: bin.due / mean, topic };
  });
  const peaks = all
    .filter(({ due }) => due > 0)
    .sort((a, b) => b.due - a.due)
    .slice(0, SHOWN)
    .sort((a, b) => a.from - b.from);
  if (next !== undefined) return { peaks, note: `First ${topics.length} topics only.` };
  return { peaks, note: complete ? "" : "The server is still counting." };
}
