/** Renders entries of the audit log. */
import type { ApiResponse } from "../../api/call.ts";
import { Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { useApiPoll } from "../../state/poll.ts";

export type AuditEntry = ApiResponse<"listChanges">["changes"][number];

export const auditColumns: readonly Column<AuditEntry>[] = [
  { title: "Time", cell: ({ time }) => <Time at={time} /> },
  { title: "User", cell: ({ user }) => user },
  {
    title: "Action",
    kind: "wide",
    cell: ({ operation, detail }) => (
      <span title={detail}>
        {operation} <span class="dim">{detail}</span>
      </span>
    ),
  },
];

/** Shows the latest audit entries of a topic, group or event, if there are any. */
export function RecentAuditEntries(of: {
  readonly topic: string;
  readonly group?: string;
  readonly id?: string;
}) {
  const changes = useApiPoll("listChanges", { ...of, limit: 10 }, 10_000).value?.changes ?? [];
  if (changes.length === 0) return null;
  return (
    <Section title="Changes">
      <Table label="Changes" columns={auditColumns} rows={changes} />
    </Section>
  );
}
