/** The activity page, which shows bulk tasks and the audit log. */
import { callApi } from "../../api/call.ts";
import { taskOperations } from "../../api/tasks.ts";
import type { Task } from "../../api/tasks.ts";
import { PageHeading, Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { auditColumns } from "./changes.tsx";
import type { AuditEntry } from "./changes.tsx";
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
  const tasks = useApiPoll(taskOperations.list, {}, 3000).value?.jobs ?? [];
  const ended = tasks
    .filter((task) => !isTaskActive(task))
    .sort((a, b) => b.id - a.id)
    .slice(0, TASKS_SHOWN);
  return (
    <>
      <PageHeading title="Activity" />
      <ActiveTasks />
      {ended.length > 0 && (
        <Section title="Recent tasks">
          <Table label="Tasks" columns={taskColumns} rows={ended} />
        </Section>
      )}
      {hasPermission("listChanges") && <AllChanges />}
    </>
  );
}

function AllChanges() {
  const pages = usePages("changes", async (after, signal) => {
    const { changes, next } = await callApi("listChanges", { after, limit: 100 }, signal);
    return { items: changes, next };
  });
  const columns = [...auditColumns, { title: "Target", cell: targetLink }];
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

function targetLink({ topic, group, id }: AuditEntry) {
  if (topic === undefined) return undefined;
  const page = id !== undefined ? "event" : group !== undefined ? "group" : "topic";
  return (
    <a href={pageUrl(page, { topic, group, id })}>
      {[topic, group, id].filter(Boolean).join(" / ")}
    </a>
  );
}
