/** Lists the keys of an ordered group that are blocked by a dead letter. */
import { call } from "../../api/call.ts";
import type { BlockedKey, Group } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { link } from "../../state/address.ts";
import { act } from "../../state/notices.ts";
import { usePages } from "../../state/paging.ts";
import { may } from "../../state/session.ts";
import { count } from "../../text/figures.ts";

export function BlockedKeys({ topic, group }: Pick<Group, "topic" | "group">) {
  const listKey = ["blocked keys", topic, group];
  const pages = usePages(listKey, (after, signal) =>
    call("listBlockedKeys", { topic, group, after, limit: 100 }, signal),
  );
  const redrive = (id: string): Promise<void> =>
    act(
      call("redriveDeadLetters", { topic, body: { group, ids: [id] } }),
      `${id} will be delivered to ${group} again`,
    );
  const columns: readonly (Column<BlockedKey> | false)[] = [
    { title: "Key", kind: "wide", cell: ({ key }) => <code>{key}</code> },
    {
      title: "Dead letter",
      cell: ({ id }) => (
        <a class="mono" href={link("event", { topic, id })}>
          {id}
        </a>
      ),
    },
    { title: "Waiting", kind: "number", cell: ({ waiting }) => count(waiting) },
    may("redriveDeadLetters") && {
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
