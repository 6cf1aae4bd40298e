/** Shows the settings, past and future runs, and actions of a single schedule. */
import { callApi } from "../../api/call.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, openDialog } from "../../parts/dialog.tsx";
import { PropertyList, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { runWithNotice } from "../../state/notices.ts";
import { hasPermission } from "../../state/session.ts";
import { escapeBytes, payloadOf } from "../../text/bytes.ts";
import { formatCount, formatDuration } from "../../text/numbers.ts";
import { formatFilterLine } from "../../text/filter-line.ts";
import { describeCron } from "./cron-words.ts";
import { NextRuns } from "./next-runs.tsx";
import { outcomeNames } from "./run-lane.tsx";
import type { ScheduleRun } from "./run-lane.tsx";
import { missedRunPolicyLabels, ScheduleForm } from "./schedule-form.tsx";

const PAST_SHOWN = 5;

interface Props {
  readonly schedule: StoredSchedule;
}

export function ScheduleDetails({
  schedule,
  runs,
}: Props & { readonly runs: readonly ScheduleRun[] }) {
  const { topic, name, cron, timeZone, missed, overlap, jitterMs, meta, startAt, endAt } = schedule;
  const past = runs
    .filter(({ outcome }) => outcome !== "planned")
    .sort((a, b) => b.at - a.at)
    .slice(0, PAST_SHOWN);
  const columns: readonly Column<ScheduleRun>[] = [
    { title: "Time", cell: ({ at }) => <Time at={at} /> },
    {
      title: "Outcome",
      cell: ({ at, outcome, publishedAt = at }) =>
        outcome === "late" ? `${formatDuration(publishedAt - at)} late` : outcomeNames[outcome],
    },
    {
      title: "Event",
      kind: "wide",
      cell: ({ id }) =>
        id && (
          <a class="mono" href={pageUrl("event", { topic, id })}>
            {id}
          </a>
        ),
    },
  ];
  return (
    <div class="columns">
      <Section title={name} aside={<Actions schedule={schedule} />}>
        <PropertyList
          facts={[
            [
              "Cron expression",
              <>
                <code>{cron}</code> {describeCron(cron)}
              </>,
            ],
            ["Time zone", timeZone],
            ["Missed runs", missedRunPolicyLabels[missed]],
            ["Overlap", overlap === "skip" && "Skipped while the previous run is unfinished"],
            ["Jitter", jitterMs > 0 && `Up to ${formatDuration(jitterMs)}`],
            ["From", startAt && <Time at={startAt} />],
            ["Until", endAt && <Time at={endAt} />],
            [
              "Runs so far",
              <a
                href={pageUrl("topic", {
                  topic,
                  tab: "all",
                  filter: formatFilterLine({ prefix: name }),
                })}
              >
                {formatCount(schedule.runs)}
              </a>,
            ],
            ["Tags", formatFilterLine({ meta })],
            [
              "Payload",
              payloadOf(schedule) && (
                <code>{(schedule.payload ?? escapeBytes(payloadOf(schedule))).slice(0, 500)}</code>
              ),
            ],
          ]}
        />
      </Section>
      <div>
        <Section title="Next runs">
          <NextRuns cron={cron} timeZone={timeZone} startAt={startAt} endAt={endAt} />
        </Section>
        {past.length > 0 && (
          <Section title="Last runs">
            <Table label="Last runs" columns={columns} rows={past} />
          </Section>
        )}
      </div>
    </div>
  );
}

function Actions({ schedule }: Props) {
  const { topic, name, paused } = schedule;
  const pause = (): Promise<void> =>
    runWithNotice(
      callApi(paused ? "resumeSchedule" : "pauseSchedule", { topic, name }),
      `${paused ? "Resumed" : "Paused"} ${name}`,
    );
  const remove = (): void => {
    const text = "Events that the schedule has already published are kept.";
    confirmAction({ title: `Delete ${name}`, action: "Delete the schedule", text }, async () => {
      await callApi("deleteSchedule", { topic, name });
      return `Deleted ${name}`;
    });
  };
  return (
    <>
      {hasPermission("runSchedule") && (
        <Button
          onClick={() =>
            runWithNotice(callApi("runSchedule", { topic, name }), `Published an event of ${name}`)
          }
        >
          Run now
        </Button>
      )}
      {hasPermission("pauseSchedule") && (
        <Button shortcut={["p", "pause"]} onClick={pause}>
          {paused ? "Resume" : "Pause"}
        </Button>
      )}
      {hasPermission("putSchedule") && hasPermission("payloads") && (
        <Button
          shortcut={["e", "edit"]}
          onClick={() => openDialog(<ScheduleForm topic={topic} old={schedule} />)}
        >
          Edit…
        </Button>
      )}
      {hasPermission("deleteSchedule") && (
        <Button kind="danger" onClick={remove}>
          Delete…
        </Button>
      )}
    </>
  );
}
