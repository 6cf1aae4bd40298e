/** Draws the overview timeline, with one row per topic. */
import type { Topic } from "../../api/schemas.ts";
import type { Timeline } from "../../api/timeline-pages.ts";
import { chosenAxis, TimelineLane, AxisTicks, useTimeline } from "../../parts/axis.tsx";
import type { TimeSpan } from "../../parts/axis.tsx";
import { ErrorMessage, Section } from "../../parts/layout.tsx";
import { AxisLegend, BinsTable } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { NO_RESPONSE_CODE } from "../../api/request.ts";
import { navigate, currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { formatCount } from "../../text/numbers.ts";
import { backlogColumns, topicColumn, compareTopicsBySeverity } from "./topic-columns.tsx";
import type { Poll } from "../../state/poll.ts";

const ROWS = 20;

export function useTopicsTimeline(): Poll<Timeline> {
  return useTimeline(chosenAxis(), { limit: ROWS, after: urlParam("after") });
}

export function TopicLanes({
  topics,
  poll,
}: {
  readonly topics: readonly Topic[];
  readonly poll: Poll<Timeline>;
}) {
  const axis = chosenAxis();
  const after = urlParam("after");
  const { value: timeline, error, refresh } = poll;
  const countsOf = new Map(timeline?.topics.map((each) => [each.topic, each]));
  // A busy server may return fewer than ROWS topics per page.
  const isPaged = topics.length > ROWS || (after ?? timeline?.next) !== undefined;
  const rows = isPaged ? topics.filter(({ topic }) => countsOf.has(topic)) : topics;
  const lane = ({ topic }: Topic) => {
    const onSelect = ({ from, to }: TimeSpan): void =>
      navigate(pageUrl("topic", { topic, tab: from < now() ? "all" : undefined, from, to }));
    return (
      <TimelineLane
        axis={axis}
        bins={countsOf.get(topic)?.bins ?? []}
        counts={countsOf.get(topic)}
        height={54}
        onSelect={onSelect}
      />
    );
  };
  const head = (
    <>
      <span class="unseen">Events by time</span>
      <AxisTicks axis={axis} hasScale />
    </>
  );
  const columns: readonly Column<Topic>[] = [
    topicColumn,
    { title: "Events by time", head, kind: "wide", cell: lane },
    ...backlogColumns,
  ];
  return (
    <Section title="Timeline" aside={<AxisLegend />}>
      {error && error.code !== NO_RESPONSE_CODE && <ErrorMessage error={error} retry={refresh} />}
      <Table
        label="Topics"
        kind="lanes"
        columns={columns}
        rows={rows.toSorted(compareTopicsBySeverity)}
        keyOf={({ topic }) => topic}
      />
      {timeline?.complete === false && <p class="dim">The server is still counting.</p>}
      {isPaged && (
        <p class="actions">
          {after && <a href={currentUrlWith({ after: undefined })}>First topics</a>}
          {timeline?.next && <a href={currentUrlWith({ after: timeline.next })}>Next topics</a>}
          <a href={pageUrl("topics")}>All {formatCount(topics.length)}</a>
        </p>
      )}
      <BinsTable bins={timeline?.bins ?? []} />
    </Section>
  );
}
