/**
 * Shows the next runs of a cron expression, as computed by the server, in the schedule's time zone,
 * the viewer's time zone and UTC.
 */
import { useEffect } from "preact/hooks";
import type { Given } from "../../api/call.ts";
import { Empty, Loaded } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { now, tick } from "../../state/clock.ts";
import { useAnswer } from "../../state/poll.ts";
import { city, nextClockChange, viewerZone, written } from "../../text/times.ts";

export function NextRuns(line: Given<"previewSchedule"> & { readonly timeZone: string }) {
  const poll = useAnswer("previewSchedule", { ...line, count: 5 }, 30_000);
  const isPast = (poll.value?.instants[0] ?? Infinity) < tick.value;
  useEffect(() => void (isPast && poll.refresh()), [isPast, poll.value]);
  const columns = [...new Set([line.timeZone, viewerZone, "UTC"])].map(
    (zone, at): Column<number> => ({
      title: zone === viewerZone ? `${city(zone)} (yours)` : city(zone),
      cell: (time) => written(time, at === 0 ? "full" : "week", zone),
    }),
  );
  return (
    <Loaded poll={poll}>
      {({ instants }) => {
        if (instants.length === 0) return <Empty>No more runs are scheduled.</Empty>;
        const change = nextClockChange(now(), line.timeZone);
        return (
          <>
            <Table label="Next runs" kind="data" columns={columns} rows={instants} />
            {change && (
              <p class="dim">
                Clocks in {city(line.timeZone)} change on {written(change, "date", line.timeZone)}.
              </p>
            )}
          </>
        );
      }}
    </Loaded>
  );
}
