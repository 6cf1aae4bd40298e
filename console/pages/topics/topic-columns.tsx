/** What tables tell of a topic. */
import type { Topic } from "../../api/schemas.ts";
import type { Column } from "../../parts/table.tsx";
import { Age, None } from "../../parts/time.tsx";
import { link } from "../../state/address.ts";
import { count } from "../../text/figures.ts";

export const topicColumn: Column<Topic> = {
  title: "Topic",
  cell: ({ topic, paused }) => (
    <>
      <a class="name" href={link("topic", { topic })}>
        {topic}
      </a>{" "}
      {paused && <span class="badge">paused</span>}
    </>
  ),
};

export const standingColumns: readonly Column<Topic>[] = [
  { title: "Waiting", kind: "number", cell: ({ waiting = 0 }) => count(waiting) },
  {
    title: "Oldest",
    kind: "number",
    cell: ({ groups, oldestDueAt }) => (groups ? <Age at={oldestDueAt} /> : <None />),
  },
  { title: "Due later", kind: "number", cell: ({ pending }) => count(pending) },
  {
    title: "Dead",
    kind: "number",
    cell: ({ topic, dead = 0 }) =>
      dead === 0 ? (
        <None />
      ) : (
        <a class="bad" href={link("dead-letters", { topic })}>
          {count(dead)}
        </a>
      ),
  },
];
