/**
 * Shows the next runs of a cron expression, as computed by the server, in the schedule's time zone,
 * the viewer's time zone and UTC.
 */
import { useEffect } from "preact/hooks";
import type { ApiParams } from "../../api/call.ts";
import { EmptyState, PollResult } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { now, currentTime } from "../../state/clock.ts";
import { useApiPoll } from "../../state/poll.ts";
import { zoneCityName, nextClockChange, viewerZone, formatTime } from "../../text/times.ts";

export function NextRuns(line: ApiParams<"previewSchedule"> & { readonly timeZone: string }) {
  const poll = useApiPoll("previewSchedule", { ...line, count: 5 }, 30_000);
  const isPast = (poll.value?.instants[0] ?? Infinity) < currentTime.value;
  useEffect(() => void (isPast && poll.refresh()), [isPast, poll.value]);
  const columns = [...new Set([line.timeZone, viewerZone, "UTC"])].map(
    (zone, at): Column<number> => ({
      title: zone === viewerZone ? `${zoneCityName(zone)} (yours)` : zoneCityName(zone),
      cell: (time) => formatTime(time, at === 0 ? "full" : "week", zone),
    }),
  );
  return (
    <PollResult poll={poll}>
      {({ instants }) => {
        if (instants.length === 0) return <EmptyState>No more runs are scheduled.</EmptyState>;
        const change = nextClockChange(now(), line.timeZone);
        return (
          <>
            <Table label="Next runs" kind="data" columns={columns} rows={instants} />
            {change && (
              <p class="dim">
                Clocks in {zoneCityName(line.timeZone)} change on{" "}
                {formatTime(change, "date", line.timeZone)}.
              </p>
            )}
          </>
        );
      }}
    </PollResult>
  );
}
