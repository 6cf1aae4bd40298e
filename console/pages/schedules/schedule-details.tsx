/** Shows the settings, past and future runs, and actions of a single schedule. */
import { call } from "../../api/call.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { askFirst, open } from "../../parts/dialog.tsx";
import { Facts, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { link } from "../../state/address.ts";
import { act } from "../../state/notices.ts";
import { may } from "../../state/session.ts";
import { escaped, payloadOf } from "../../text/bytes.ts";
import { count, duration } from "../../text/figures.ts";
import { filterLine } from "../../text/filter-line.ts";
import { inWords } from "./cron-words.ts";
import { NextRuns } from "./next-runs.tsx";
import { outcomeNames } from "./run-lane.tsx";
import type { Run } from "./run-lane.tsx";
import { missedNames, ScheduleForm } from "./schedule-form.tsx";

const PAST_SHOWN = 5;

interface Props {
  readonly schedule: StoredSchedule;
}

export function ScheduleDetails({ schedule, runs }: Props & { readonly runs: readonly Run[] }) {
  const { topic, name, cron, timeZone, missed, overlap, jitterMs, meta, startAt, endAt } = schedule;
  const past = runs
    .filter(({ outcome }) => outcome !== "planned")
    .sort((a, b) => b.at - a.at)
    .slice(0, PAST_SHOWN);
  const columns: readonly Column<Run>[] = [
    { title: "Time", cell: ({ at }) => <Time at={at} /> },
    {
      title: "Outcome",
      cell: ({ at, outcome, publishedAt = at }) =>
        outcome === "late" ? `${duration(publishedAt - at)} late` : outcomeNames[outcome],
    },
    {
      title: "Event",
      kind: "wide",
      cell: ({ id }) =>
        id && (
          <a class="mono" href={link("event", { topic, id })}>
            {id}
          </a>
        ),
    },
  ];
  return (
    <div class="columns">
      <Section title={name} aside={<Actions schedule={schedule} />}>
        <Facts
          facts={[
            [
              "Cron expression",
              <>
                <code>{cron}</code> {inWords(cron)}
              </>,
            ],
            ["Time zone", timeZone],
            ["Missed runs", missedNames[missed]],
            ["Overlap", overlap === "skip" && "Skipped while the previous run is unfinished"],
            ["Jitter", jitterMs > 0 && `Up to ${duration(jitterMs)}`],
            ["From", startAt && <Time at={startAt} />],
            ["Until", endAt && <Time at={endAt} />],
            [
              "Runs so far",
              <a href={link("topic", { topic, tab: "all", filter: filterLine({ prefix: name }) })}>
                {count(schedule.runs)}
              </a>,
            ],
            ["Tags", filterLine({ meta })],
            [
              "Payload",
              payloadOf(schedule) && (
                <code>{(schedule.payload ?? escaped(payloadOf(schedule))).slice(0, 500)}</code>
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
    act(
      call(paused ? "resumeSchedule" : "pauseSchedule", { topic, name }),
      `${paused ? "Resumed" : "Paused"} ${name}`,
    );
  const remove = (): void => {
    const text = "Events that the schedule has already published are kept.";
    askFirst({ title: `Delete ${name}`, action: "Delete the schedule", text }, async () => {
      await call("deleteSchedule", { topic, name });
      return `Deleted ${name}`;
    });
  };
  return (
    <>
      {may("runSchedule") && (
        <Button
          onClick={() => act(call("runSchedule", { topic, name }), `Published an event of ${name}`)}
        >
          Run now
        </Button>
      )}
      {may("pauseSchedule") && (
        <Button shortcut={["p", "pause"]} onClick={pause}>
          {paused ? "Resume" : "Pause"}
        </Button>
      )}
      {may("putSchedule") && may("payloads") && (
        <Button
          shortcut={["e", "edit"]}
          onClick={() => open(<ScheduleForm topic={topic} old={schedule} />)}
        >
          Edit…
        </Button>
      )}
      {may("deleteSchedule") && (
        <Button kind="danger" onClick={remove}>
          Delete…
        </Button>
      )}
    </>
  );
}
