/** The activity page, which shows bulk tasks and the audit log. */
import { call } from "../../api/call.ts";
import { taskOperations } from "../../api/tasks.ts";
import type { Task } from "../../api/tasks.ts";
import { Head, Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { link } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { changeColumns } from "./changes.tsx";
import type { Change } from "./changes.tsx";
import { isTaskActive, describeTask, ActiveTasks } from "./tasks.tsx";

const TASKS_SHOWN = 10;

const taskColumns: readonly Column<Task>[] = [
  { title: "Ended", cell: ({ endedAt }) => <Time at={endedAt} /> },
  { title: "User", cell: ({ user }) => user || "default" },
  { title: "Action", kind: "wide", cell: describeTask },
  {
    title: "State",
    cell: ({ state }) => <span class={state === "failed" ? "bad" : undefined}>{state}</span>,
  },
];

export function Activity() {
  const tasks = useAnswer(taskOperations.list, {}, 3000).value?.jobs ?? [];
  const ended = tasks
    .filter((task) => !isTaskActive(task))
    .sort((a, b) => b.id - a.id)
    .slice(0, TASKS_SHOWN);
  return (
    <>
      <Head title="Activity" />
      <ActiveTasks />
      {ended.length > 0 && (
        <Section title="Recent tasks">
          <Table label="Tasks" columns={taskColumns} rows={ended} />
        </Section>
      )}
      {may("listChanges") && <AllChanges />}
    </>
  );
}

function AllChanges() {
  const pages = usePages("changes", async (after, signal) => {
    const { changes, next } = await call("listChanges", { after, limit: 100 }, signal);
    return { items: changes, next };
  });
  const columns = [...changeColumns, { title: "Target", cell: place }];
  return (
    <Section title="Audit log">
      <PagedTable
        label="Changes"
        pages={pages}
        columns={columns}
        keyOf={(change) => JSON.stringify(change)}
        watched="changes"
        empty="No changes have been recorded yet."
      />
    </Section>
  );
}

function place({ topic, group, id }: Change) {
  if (topic === undefined) return undefined;
  const page = id !== undefined ? "event" : group !== undefined ? "group" : "topic";
  return (
    <a href={link(page, { topic, group, id })}>{[topic, group, id].filter(Boolean).join(" / ")}</a>
  );
}
