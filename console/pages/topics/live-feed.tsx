/** Shows a topic's events live as they fire and finish. Watching does not consume any events. */
import { useSignal } from "@preact/signals";
import { sendApiRequest } from "../../api/call.ts";
import { readServerSentEvents } from "../../api/request.ts";
import type { Notice } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { EmptyState, ErrorMessage } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { useStream } from "../../state/stream.ts";
import { plural, sum } from "../../text/numbers.ts";
import { describeHistoryEntry } from "../events/lifecycle.ts";

const ROWS_MAX = 100;

export function LiveFeed({ topic }: { readonly topic: string }) {
  const rows = useSignal<readonly Notice[]>([]);
  const skipped = useSignal(0);
  const isHeld = useSignal(false);
  const { error, isOpen } = useStream<Notice>(topic, {
    open: isHeld.value
      ? undefined
      : async (signal) =>
          readServerSentEvents(await sendApiRequest("watchTopic", { topic }, signal)),
    take: (notices) => {
      rows.value = [...notices.toReversed(), ...rows.value].slice(0, ROWS_MAX);
      skipped.value += sum(notices.map((each) => each.skipped));
    },
  });
  const columns: readonly Column<Notice>[] = [
    { title: "Time", cell: ({ time }) => <Time at={time} /> },
    {
      title: "Event",
      cell: ({ id }) => (
        <a class="mono" href={pageUrl("event", { topic, id })}>
          {id}
        </a>
      ),
    },
    { title: "Group", cell: ({ group }) => group },
    {
      title: "Details",
      kind: "wide",
      cell: (notice) => (
        <span class={notice.error && "bad"} title={notice.error}>
          {describeHistoryEntry(notice)}
        </span>
      ),
    },
  ];
  return (
    <>
      <div class="toolbar">
        <Button onClick={() => (isHeld.value = !isHeld.value)} shortcut={["p", "hold"]}>
          {isHeld.value ? "Unfreeze" : "Freeze"}
        </Button>
        {skipped.value > 0 && (
          <span class="dim">
            The topic is too busy to show everything: {plural(skipped.value, "line")} skipped.
          </span>
        )}
      </div>
      {error && <ErrorMessage error={error} />}
      {rows.value.length > 0 ? (
        <Table label="Live activity" columns={columns} rows={rows.value} />
      ) : (
        <EmptyState>{isOpen ? "Watching. Nothing has happened yet." : "Not watching."}</EmptyState>
      )}
    </>
  );
}
