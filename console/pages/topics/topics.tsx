/** The page that lists all topics. */
import type { Topic } from "../../api/schemas.ts";
import { Filter, isFound } from "../../parts/fields.tsx";
import { Empty, Head, Loaded } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Distance } from "../../parts/time.tsx";
import { link, param } from "../../state/address.ts";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { count, plural } from "../../text/figures.ts";
import { PublishButton } from "../events/publish.tsx";
import { standingColumns, topicColumn, worstFirst } from "./topic-columns.tsx";

const columns: readonly Column<Topic>[] = [
  { ...topicColumn, kind: "wide" },
  ...standingColumns,
  { title: "Next", kind: "number", cell: ({ nextDueAt }) => <Distance at={nextDueAt} /> },
  { title: "Groups", kind: "number", isSpare: true, cell: ({ groups = 0 }) => count(groups) },
  {
    title: "Published",
    kind: "number",
    isSpare: true,
    cell: ({ published = 0 }) => count(published),
  },
];

export function Topics() {
  const poll = useAnswer("listTopics", {});
  return (
    <>
      <Head title={poll.value ? plural(poll.value.topics.length, "topic") : "Topics"} name="Topics">
        {may("searchEvents") && <a href={link("search")}>Search all events</a>}
        <PublishButton />
      </Head>
      <Filter label="Find a topic" name="filter" />
      <Loaded poll={poll}>
        {({ topics }) => {
          const rows = topics
            .filter(({ topic }) => isFound(param("filter"), topic))
            .sort(worstFirst);
          if (rows.length > 0)
            return (
              <Table label="Topics" columns={columns} rows={rows} keyOf={({ topic }) => topic} />
            );
          return (
            <Empty>
              {topics.length > 0
                ? "No topic name matches."
                : "No topics yet. Publish an event to create one."}
            </Empty>
          );
        }}
      </Loaded>
    </>
  );
}
