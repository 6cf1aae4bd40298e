/** The runs of a schedule as dots on the time axis. */
import type { ApiResponse } from "../../api/call.ts";
import { now } from "../../state/clock.ts";
import { axisPosition } from "../../text/time-scale.ts";
import type { Axis } from "../../text/time-scale.ts";
import { formatShortTime } from "../../text/times.ts";

type Runs = ApiResponse<"listScheduleRuns">["schedules"][number];
export type ScheduleRun = Runs["runs"][number];

export const outcomeNames = {
  ran: "ran",
  planned: "will run",
  late: "ran late",
  missed: "missed",
  skipped: "skipped",
  refused: "over quota",
} as const;
export const runLegendLabels = Object.fromEntries(
  Object.entries(outcomeNames).map(([outcome, words]) => [`run ${outcome}`, words]),
);

export function RunLane({ axis, of }: { readonly axis: Axis; readonly of: Runs | undefined }) {
  const time = now();
  const x = (at: number): string =>
    `${Math.min(Math.max(axisPosition(axis, at - time), 0), 1) * 100}%`;
  // Normal runs are drawn first, so that they do not cover problem runs.
  const runs =
    of?.runs.toSorted((a, b) => Number(a.outcome !== "ran") - Number(b.outcome !== "ran")) ?? [];
  const lastAt = Math.max(...runs.map(({ at }) => at));
  return (
    <svg class="runs" height="48" aria-hidden="true">
      {of ? (
        <line class="rule" x2="100%" y1="24" y2="24" />
      ) : (
        <text class="loading" x="50%" y="28">
          Loading…
        </text>
      )}
      {of?.isCut && lastAt > time && (
        <line class="further" x1={x(lastAt)} x2="100%" y1="24" y2="24" />
      )}
      {axis.from < 0 && axis.to > 0 && <rect class="now" x={x(time)} width="1.5" height="48" />}
      {runs.map(({ at, outcome }) => (
        <circle class={`run ${outcome}`} cx={x(at)} cy={outcome === "late" ? 32 : 24} r="3.5">
          <title>
            {formatShortTime(at, time)}: {outcomeNames[outcome]}
          </title>
        </circle>
      ))}
    </svg>
  );
}
