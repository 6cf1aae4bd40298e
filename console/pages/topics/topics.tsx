/** The page that lists all topics. */
import type { Topic } from "../../api/schemas.ts";
import { FilterInput, matchesFilterText } from "../../parts/fields.tsx";
import { EmptyState, PageHeading, PollResult } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { RelativeTime } from "../../parts/time.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import { PublishButton } from "../events/publish.tsx";
import { backlogColumns, topicColumn, compareTopicsBySeverity } from "./topic-columns.tsx";

const columns: readonly Column<Topic>[] = [
  { ...topicColumn, kind: "wide" },
  ...backlogColumns,
  { title: "Next", kind: "number", cell: ({ nextDueAt }) => <RelativeTime at={nextDueAt} /> },
  { title: "Groups", kind: "number", isSpare: true, cell: ({ groups = 0 }) => formatCount(groups) },
  {
    title: "Published",
    kind: "number",
    isSpare: true,
    cell: ({ published = 0 }) => formatCount(published),
  },
];

export function Topics() {
  const poll = useApiPoll("listTopics", {});
  return (
    <>
      <PageHeading
        title={poll.value ? plural(poll.value.topics.length, "topic") : "Topics"}
        name="Topics"
      >
        {hasPermission("searchEvents") && <a href={pageUrl("search")}>Search all events</a>}
        <PublishButton />
      </PageHeading>
      <FilterInput label="Find a topic" name="filter" />
      <PollResult poll={poll}>
        {({ topics }) => {
          const rows = topics
            .filter(({ topic }) => matchesFilterText(urlParam("filter"), topic))
            .sort(compareTopicsBySeverity);
          if (rows.length > 0)
            return (
              <Table label="Topics" columns={columns} rows={rows} keyOf={({ topic }) => topic} />
            );
          return (
            <EmptyState>
              {topics.length > 0
                ? "No topic name matches."
                : "No topics yet. Publish an event to create one."}
            </EmptyState>
          );
        }}
      </PollResult>
    </>
  );
}
