/** Lists the keys of an ordered group that are blocked by a dead letter. */
import { callApi } from "../../api/call.ts";
import type { BlockedKey, Group } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { pageUrl } from "../../state/address.ts";
import { runWithNotice } from "../../state/notices.ts";
import { usePages } from "../../state/paging.ts";
import { hasPermission } from "../../state/session.ts";
import { formatCount } from "../../text/numbers.ts";

export function BlockedKeys({ topic, group }: Pick<Group, "topic" | "group">) {
  const listKey = ["blocked keys", topic, group];
  const pages = usePages(listKey, (after, signal) =>
    callApi("listBlockedKeys", { topic, group, after, limit: 100 }, signal),
  );
  const redrive = (id: string): Promise<void> =>
    runWithNotice(
      callApi("redriveDeadLetters", { topic, body: { group, ids: [id] } }),
      `${id} will be delivered to ${group} again`,
    );
  const columns: readonly (Column<BlockedKey> | false)[] = [
    { title: "Key", kind: "wide", cell: ({ key }) => <code>{key}</code> },
    {
      title: "Dead letter",
      cell: ({ id }) => (
        <a class="mono" href={pageUrl("event", { topic, id })}>
          {id}
        </a>
      ),
    },
    { title: "Waiting", kind: "number", cell: ({ waiting }) => formatCount(waiting) },
    hasPermission("redriveDeadLetters") && {
      title: "Action",
      kind: "action",
      cell: ({ id }) => (
        <Button kind="link" label={`Deliver again: ${id}`} onClick={() => redrive(id)}>
          Deliver again
        </Button>
      ),
    },
  ];
  return (
    <Section title="Blocked keys">
      <PagedTable
        label="Blocked keys"
        pages={pages}
        columns={columns}
        keyOf={({ key }) => key}
        watched={listKey}
        empty="No key is blocked."
      />
    </Section>
  );
}
