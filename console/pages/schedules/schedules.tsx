/** The list of schedules, with their past and upcoming runs on a time axis. */
import { useSignal } from "@preact/signals";
import { callApi } from "../../api/call.ts";
import { NO_RESPONSE_CODE } from "../../api/request.ts";
import { findSchedule, readSchedules } from "../../api/schedule-pages.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { AxisTicks } from "../../parts/axis.tsx";
import { Button, ToggleGroup } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { EmptyState, PageHeading, PollResult, ErrorMessage } from "../../parts/layout.tsx";
import { Legend } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column, Selection } from "../../parts/table.tsx";
import { RelativeTime } from "../../parts/time.tsx";
import { currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { runWithNotice } from "../../state/notices.ts";
import { usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import type { Axis } from "../../text/time-scale.ts";
import { zoneCityName } from "../../text/times.ts";
import { describeCron } from "./cron-words.ts";
import { RunLane, runLegendLabels } from "./run-lane.tsx";
import { ScheduleDetails } from "./schedule-details.tsx";
import { ScheduleForm } from "./schedule-form.tsx";
import { scheduleKeyOf, useRuns } from "./use-runs.ts";

const ROWS = 25;
const DAY_MS = 86_400_000;
const firstPage = { after: undefined, of: undefined, name: undefined };
const spans = [
  ["1", "Day"],
  ["8", "Week"],
  ["32", "Month"],
] as const;

export function Schedules() {
  const total = useSchedules(undefined).value?.total;
  return (
    <>
      <PageHeading title={total ? plural(total, "schedule") : "Schedules"} name="Schedules" />
      <ScheduleList topic={undefined} />
    </>
  );
}

function chosenOf(topic: string | undefined) {
  return { topic, search: urlParam("search"), after: urlParam("after"), limit: ROWS };
}

function useSchedules(topic: string | undefined) {
  const asked = chosenOf(topic);
  const load = (signal: AbortSignal) => readSchedules(asked, signal);
  return usePoll(["schedules", asked], hasPermission("listSchedules") ? load : undefined, 4000);
}

/** Loads the schedule that the URL selects if it is not on the current page of the list. */
function useLinked(listed: readonly StoredSchedule[] | undefined): StoredSchedule[] {
  const topic = urlParam("of");
  const name = urlParam("name");
  const isMissing = topic !== undefined && name !== undefined && listed?.some(isOpen) === false;
  const load = isMissing
    ? async (signal: AbortSignal) => [await findSchedule({ topic, name }, signal)]
    : undefined;
  const found = usePoll(["schedule", topic, name], load, 4000).value ?? [];
  return found.filter((each) => each !== undefined);
}

function PageLinks({ shown, total = shown, next }: PageProps) {
  const to = (after: string | undefined) => currentUrlWith({ ...firstPage, after });
  if ((urlParam("after") ?? next) === undefined) return null;
  return (
    <>
      <span class="dim">
        {formatCount(shown)} of {formatCount(total)}
      </span>
      {urlParam("after") && <a href={to(undefined)}>First schedules</a>}
      {next && (
        <a href={to(next)} onClick={() => scrollTo(0, 0)}>
          Next schedules
        </a>
      )}
    </>
  );
}

interface PageProps {
  readonly shown: number;
  readonly total: number | undefined;
  readonly next: string | undefined;
}

export function ScheduleList({ topic }: { readonly topic: string | undefined }) {
  const poll = useSchedules(topic);
  const selection = useSignal<ReadonlySet<string>>(new Set());
  const create = (): void => openDialog(<ScheduleForm topic={topic} />);
  const linked = useLinked(poll.value?.schedules);
  const rows = [...linked, ...(poll.value?.schedules ?? [])];
  const chosen = rows.filter((each) => selection.value.has(scheduleKeyOf(each)));
  return (
    <>
      <div class="toolbar">
        <FilterInput label="Find a schedule" name="search" resets={firstPage} />
        <ToggleGroup<string>
          label="Time axis"
          options={spans}
          value={urlParam("days") ?? "1"}
          onChange={(days) => replaceUrl(currentUrlWith({ days, shift: undefined }))}
        />
        {hasPermission("putSchedule") && (
          <Button kind="primary" onClick={create}>
            New schedule
          </Button>
        )}
      </div>
      {chosen.length > 0 && <Selected chosen={chosen} selection={selection} />}
      <PollResult poll={poll}>
        {({ schedules, next, total }) =>
          rows.length === 0 && !urlParam("after") ? (
            <EmptyState>
              {urlParam("search")
                ? "No schedule name matches."
                : "No schedules yet. A schedule publishes recurring events from a cron expression."}
            </EmptyState>
          ) : (
            <>
              <Lanes topic={topic} schedules={rows} linked={linked[0]} selection={selection} />
              <div class="actions">
                <Legend marks={runLegendLabels} />
                <PageLinks shown={schedules.length} total={total} next={next} />
              </div>
            </>
          )
        }
      </PollResult>
    </>
  );
}

function Selected({
  chosen,
  selection,
}: {
  readonly chosen: readonly StoredSchedule[];
  readonly selection: Selection;
}) {
  const all =
    (operation: "pauseSchedule" | "resumeSchedule", verb: string) => async (): Promise<void> => {
      await runWithNotice(
        Promise.all(chosen.map(({ topic, name }) => callApi(operation, { topic, name }))),
        `${verb} ${plural(chosen.length, "schedule")}`,
      );
      selection.value = new Set();
    };
  return (
    <div class="selection">
      <b>{chosen.length} selected</b>
      <div class="actions">
        <Button onClick={all("resumeSchedule", "Resumed")}>
          Resume {plural(chosen.length, "schedule")}
        </Button>
        <Button shortcut={["p", "pause"]} onClick={all("pauseSchedule", "Paused")}>
          Pause {plural(chosen.length, "schedule")}
        </Button>
      </div>
    </div>
  );
}

/**
 * Returns the time axis, initially one quarter in the past. The keys [ and ] shift it by a quarter.
 */
function useAxis(): Axis {
  const days = Number(spans.find(([each]) => each === urlParam("days"))?.[0] ?? 1);
  const shift = Math.min(Math.max(Math.trunc(Number(urlParam("shift"))) || 0, -400), 400);
  const move = (by: number) => (): void =>
    replaceUrl(currentUrlWith({ shift: shift + by || undefined }));
  useShortcuts([
    { key: "[", label: "earlier", run: move(-1) },
    { key: "]", label: "later", run: move(1) },
  ]);
  const from = ((shift - 1) * days * DAY_MS) / 4;
  return { from, to: from + days * DAY_MS, scale: "linear" };
}

interface LanesProps {
  readonly topic: string | undefined;
  readonly schedules: readonly StoredSchedule[];
  /** The schedule that the URL selects, if it was added from another page of the list. */
  readonly linked: StoredSchedule | undefined;
  readonly selection: Selection;
}

function isOpen({ topic, name }: StoredSchedule): boolean {
  return name === urlParam("name") && topic === urlParam("of");
}

function nameCell(schedule: StoredSchedule) {
  const { topic, name, cron } = schedule;
  const href = currentUrlWith(
    isOpen(schedule) ? { of: undefined, name: undefined } : { of: topic, name },
  );
  return (
    <>
      <a class="name" aria-expanded={isOpen(schedule)} href={href}>
        {name}
      </a>{" "}
      <span class="dim">{topic}</span>
      <div class="dim words" title={describeCron(cron)}>
        {describeCron(cron)}
      </div>
    </>
  );
}

function Lanes({ topic, schedules, linked, selection }: LanesProps) {
  const axis = useAxis();
  const { byKey, error } = useRuns(chosenOf(topic), axis);
  const one = { topic: linked?.topic, name: linked?.name, limit: linked ? 1 : 0 };
  const runsOf = new Map([...byKey, ...useRuns(one, axis).byKey]);
  const columns: readonly Column<StoredSchedule>[] = [
    { title: "Schedule", cell: nameCell },
    {
      title: "Runs",
      head: (
        <>
          <span class="unseen">Runs</span>
          <AxisTicks axis={axis} />
        </>
      ),
      kind: "wide",
      cell: (each) => <RunLane axis={axis} of={runsOf.get(scheduleKeyOf(each))} />,
    },
    {
      title: "Next run",
      kind: "number",
      cell: ({ paused, nextAt }) =>
        paused ? <span class="badge">paused</span> : <RelativeTime at={nextAt} />,
    },
    {
      title: "Zone",
      isSpare: true,
      cell: ({ timeZone }) => <span class="dim">{zoneCityName(timeZone)}</span>,
    },
  ];
  return (
    <>
      {error && error.code !== NO_RESPONSE_CODE && <ErrorMessage error={error} />}
      <Table
        label="Schedules"
        kind="lanes"
        columns={columns}
        rows={schedules}
        keyOf={scheduleKeyOf}
        selection={hasPermission("pauseSchedule") ? selection : undefined}
        isOpen={isOpen}
        details={(each) => (
          <ScheduleDetails schedule={each} runs={runsOf.get(scheduleKeyOf(each))?.runs ?? []} />
        )}
      />
    </>
  );
}
