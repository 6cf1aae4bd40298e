/** The columns and the sort order that all tables of topics share. */
import type { Topic } from "../../api/schemas.ts";
import type { Column } from "../../parts/table.tsx";
import { Age, NoValue } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { formatCount } from "../../text/numbers.ts";
import { LATE_MS } from "../groups/diagnosis.ts";

/** Sorts late topics first, then topics with dead letters, and otherwise by name. */
export function compareTopicsBySeverity(a: Topic, b: Topic): number {
  const trouble = ({ groups, oldestDueAt = Infinity, dead }: Topic): number =>
    groups && now() - oldestDueAt > LATE_MS ? 2 : dead ? 1 : 0;
  return trouble(b) - trouble(a) || (a.topic < b.topic ? -1 : 1);
}

export const topicColumn: Column<Topic> = {
  title: "Topic",
  cell: ({ topic, paused }) => (
    <>
      <a class="name" href={pageUrl("topic", { topic })}>
        {topic}
      </a>{" "}
      {paused && <span class="badge">paused</span>}
    </>
  ),
};

export const backlogColumns: readonly Column<Topic>[] = [
  { title: "Waiting", kind: "number", cell: ({ waiting = 0 }) => formatCount(waiting) },
  {
    title: "Oldest",
    kind: "number",
    cell: ({ groups, waiting, oldestDueAt }) =>
      groups || !waiting ? <Age at={oldestDueAt} /> : <span class="dim">no group</span>,
  },
  { title: "Due later", kind: "number", cell: ({ pending }) => formatCount(pending) },
  {
    title: "Dead",
    kind: "number",
    cell: ({ topic, dead = 0 }) =>
      dead === 0 ? (
        <NoValue />
      ) : (
        <a class="bad" href={pageUrl("dead-letters", { topic })}>
          {formatCount(dead)}
        </a>
      ),
  },
];
