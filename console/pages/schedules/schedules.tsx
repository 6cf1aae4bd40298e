/** The list of schedules, with their past and upcoming runs on a time axis. */
import { useSignal } from "@preact/signals";
import { call } from "../../api/call.ts";
import { NO_ANSWER } from "../../api/request.ts";
import { findSchedule, readSchedules } from "../../api/schedule-pages.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { Ticks } from "../../parts/axis.tsx";
import { Button, Choice } from "../../parts/button.tsx";
import { open } from "../../parts/dialog.tsx";
import { Filter } from "../../parts/fields.tsx";
import { Empty, Head, Loaded, Problem } from "../../parts/layout.tsx";
import { Legend } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column, Selection } from "../../parts/table.tsx";
import { Distance } from "../../parts/time.tsx";
import { here, param, replace } from "../../state/address.ts";
import { act } from "../../state/notices.ts";
import { usePoll } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { count, plural } from "../../text/figures.ts";
import type { Axis } from "../../text/time-scale.ts";
import { city } from "../../text/times.ts";
import { inWords } from "./cron-words.ts";
import { RunLane, runMarks } from "./run-lane.tsx";
import { ScheduleDetails } from "./schedule-details.tsx";
import { ScheduleForm } from "./schedule-form.tsx";
import { keyOf, useRuns } from "./use-runs.ts";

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
      <Head title={total ? plural(total, "schedule") : "Schedules"} name="Schedules" />
      <ScheduleList topic={undefined} />
    </>
  );
}

function chosenOf(topic: string | undefined) {
  return { topic, search: param("search"), after: param("after"), limit: ROWS };
}

function useSchedules(topic: string | undefined) {
  const asked = chosenOf(topic);
  const load = (signal: AbortSignal) => readSchedules(asked, signal);
  return usePoll(["schedules", asked], may("listSchedules") ? load : undefined, 4000);
}

/** Loads the schedule that the URL selects if it is not on the current page of the list. */
function useLinked(listed: readonly StoredSchedule[] | undefined): StoredSchedule[] {
  const topic = param("of");
  const name = param("name");
  const isMissing = topic !== undefined && name !== undefined && listed?.some(isOpen) === false;
  const load = isMissing
    ? async (signal: AbortSignal) => [await findSchedule({ topic, name }, signal)]
    : undefined;
  const found = usePoll(["schedule", topic, name], load, 4000).value ?? [];
  return found.filter((each) => each !== undefined);
}

function PageLinks({ shown, total = shown, next }: PageProps) {
  const to = (after: string | undefined) => here({ ...firstPage, after });
  if ((param("after") ?? next) === undefined) return null;
  return (
    <>
      <span class="dim">
        {count(shown)} of {count(total)}
      </span>
      {param("after") && <a href={to(undefined)}>First schedules</a>}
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
  const create = (): void => open(<ScheduleForm topic={topic} />);
  const linked = useLinked(poll.value?.schedules);
  const rows = [...linked, ...(poll.value?.schedules ?? [])];
  const chosen = rows.filter((each) => selection.value.has(keyOf(each)));
  return (
    <>
      <div class="toolbar">
        <Filter label="Find a schedule" name="search" resets={firstPage} />
        <Choice<string>
          label="Time axis"
          options={spans}
          value={param("days") ?? "1"}
          onChange={(days) => replace(here({ days, shift: undefined }))}
        />
        {may("putSchedule") && (
          <Button kind="primary" onClick={create}>
            New schedule
          </Button>
        )}
      </div>
      {chosen.length > 0 && <Selected chosen={chosen} selection={selection} />}
      <Loaded poll={poll}>
        {({ schedules, next, total }) =>
          rows.length === 0 && !param("after") ? (
            <Empty>
              {param("search")
                ? "No schedule name matches."
                : "No schedules yet. A schedule publishes recurring events from a cron expression."}
            </Empty>
          ) : (
            <>
              <Lanes topic={topic} schedules={rows} linked={linked[0]} selection={selection} />
              <div class="actions">
                <Legend marks={runMarks} />
                <PageLinks shown={schedules.length} total={total} next={next} />
              </div>
            </>
          )
        }
      </Loaded>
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
      await act(
        Promise.all(chosen.map(({ topic, name }) => call(operation, { topic, name }))),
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
  const days = Number(spans.find(([each]) => each === param("days"))?.[0] ?? 1);
  const shift = Math.min(Math.max(Math.trunc(Number(param("shift"))) || 0, -400), 400);
  const move = (by: number) => (): void => replace(here({ shift: shift + by || undefined }));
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
  return name === param("name") && topic === param("of");
}

function nameCell(schedule: StoredSchedule) {
  const { topic, name, cron } = schedule;
  const href = here(isOpen(schedule) ? { of: undefined, name: undefined } : { of: topic, name });
  return (
    <>
      <a class="name" aria-expanded={isOpen(schedule)} href={href}>
        {name}
      </a>{" "}
      <span class="dim">{topic}</span>
      <div class="dim words" title={inWords(cron)}>
        {inWords(cron)}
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
          <Ticks axis={axis} />
        </>
      ),
      kind: "wide",
      cell: (each) => <RunLane axis={axis} of={runsOf.get(keyOf(each))} />,
    },
    {
      title: "Next run",
      kind: "number",
      cell: ({ paused, nextAt }) =>
        paused ? <span class="badge">paused</span> : <Distance at={nextAt} />,
    },
    {
      title: "Zone",
      isSpare: true,
      cell: ({ timeZone }) => <span class="dim">{city(timeZone)}</span>,
    },
  ];
  return (
    <>
      {error && error.code !== NO_ANSWER && <Problem error={error} />}
      <Table
        label="Schedules"
        kind="lanes"
        columns={columns}
        rows={schedules}
        keyOf={keyOf}
        selection={may("pauseSchedule") ? selection : undefined}
        isOpen={isOpen}
        details={(each) => (
          <ScheduleDetails schedule={each} runs={runsOf.get(keyOf(each))?.runs ?? []} />
        )}
      />
    </>
  );
}
