/**
 * Draws events by due time as a bar chart, in which each bar is the rate in its bin. Finished
 * events are grey, future events blue and waiting events hatched, and dead letters hang below the
 * line, so the states can be distinguished without colour.
 */
import { useSignal } from "@preact/signals";
import { callApi } from "../api/call.ts";
import { readTimeline } from "../api/timeline-pages.ts";
import type { Timeline } from "../api/timeline-pages.ts";
import { urlParam } from "../state/address.ts";
import { now, currentTime } from "../state/clock.ts";
import { usePoll } from "../state/poll.ts";
import type { Poll } from "../state/poll.ts";
import { hasPermission } from "../state/session.ts";
import { formatCount, formatRate } from "../text/numbers.ts";
import { ratePerSecond, rateScale } from "../text/rate-scale.ts";
import { linearAxis, logAxis, axisPosition, ticksOf } from "../text/time-scale.ts";
import type { Axis } from "../text/time-scale.ts";
import { formatShortTime, formatTime } from "../text/times.ts";
import { useWidth } from "./use-width.ts";

export const timelineStates = ["done", "waiting", "due", "dead"] as const;
export type TimelineCounts = Readonly<Record<(typeof timelineStates)[number], readonly number[]>>;

export interface TimeSpan {
  readonly from: number;
  readonly to: number;
}

export function chosenAxis(): Axis {
  return urlParam("axis") === "linear" ? linearAxis : logAxis;
}

export function useTimeline(
  axis: Axis,
  more: { readonly topic?: string; readonly after?: string | undefined; readonly limit?: number },
): Poll<Timeline> {
  const bins = innerWidth < 720 ? 60 : 150;
  const load = (signal: AbortSignal): Promise<Timeline> => {
    const span = { from: now() + axis.from, to: now() + axis.to, scale: axis.scale, bins };
    return readTimeline({ ...more, ...span }, (query) => callApi("getTimeline", query, signal));
  };
  return usePoll(["timeline", axis, more], hasPermission("getTimeline") ? load : undefined, 5000);
}

/**
 * Renders the time labels and the current time. `hasScale` leaves space for a lane's rate scale.
 */
export function AxisTicks({
  axis,
  hasScale,
}: {
  readonly axis: Axis;
  readonly hasScale?: boolean;
}) {
  const [element, width] = useWidth();
  const left = (distance: number) => ({ left: `${axisPosition(axis, distance) * 100}%` });
  return (
    <div ref={element} class={hasScale ? "ticks scaled" : "ticks"}>
      {ticksOf(axis, width).map(({ distance, label }) => (
        <span aria-hidden="true" style={left(distance)}>
          {label}
        </span>
      ))}
      <b style={left(0)}>{formatTime(currentTime.value, "clock")}</b>
    </div>
  );
}

interface LaneProps {
  readonly axis: Axis;
  readonly bins: readonly TimeSpan[];
  readonly counts: TimelineCounts | undefined;
  readonly height: number;
  readonly selected?: TimeSpan | undefined;
  /** Called when the user drags across bins or clicks one bin. */
  readonly onSelect: (span: TimeSpan) => void;
}

export function TimelineLane({ axis, bins, counts, height, selected, onSelect }: LaneProps) {
  const [element, width] = useWidth();
  const over = useSignal<number>();
  const begun = useSignal<number>();
  const time = currentTime.value;
  const x = (at: number): number => Math.min(Math.max(axisPosition(axis, at - time), 0), 1) * width;
  const binAt = ({ clientX }: PointerEvent): number => {
    const place = clientX - (element.current?.getBoundingClientRect().left ?? 0);
    return Math.max(
      bins.findLastIndex(({ from }) => x(from) <= place),
      0,
    );
  };
  const ends =
    over.value === undefined ? [] : [begun.value ?? over.value, over.value].sort((a, b) => a - b);
  const [first, last] = ends.map((at) => bins[at]);
  const pointed = first && last && { from: first.from, to: last.to };
  const shade = (span: TimeSpan | undefined, kind: string) =>
    span && (
      <rect
        class={kind}
        x={x(span.from)}
        width={Math.max(x(span.to) - x(span.from), 1)}
        height={height}
      />
    );
  const pointer = {
    onPointerMove: (event: PointerEvent) => (over.value = binAt(event)),
    onPointerDown: (event: PointerEvent) => {
      element.current?.setPointerCapture(event.pointerId);
      begun.value = over.value = binAt(event);
    },
    onPointerUp: () => begun.value !== undefined && pointed && onSelect(pointed),
    onLostPointerCapture: () => (begun.value = undefined),
    onPointerLeave: () => (over.value = undefined),
  };
  return (
    <div
      ref={element}
      class="lane scaled"
      aria-hidden="true"
      style={{ height: `${height}px` }}
      {...pointer}
    >
      <svg width={width} height={height}>
        {shade(selected, "selected")}
        {shade(pointed, "pointed")}
        {counts && <Bars counts={counts} bins={bins} x={x} height={height} />}
        <rect class="now" x={x(time) - 0.75} width={1.5} height={height} />
      </svg>
      {pointed && counts && (
        <Tooltip span={pointed} counts={counts} ends={ends} place={x(pointed.to) / width} />
      )}
    </div>
  );
}

interface BarsProps extends Pick<LaneProps, "bins" | "height"> {
  readonly counts: TimelineCounts;
  readonly x: (time: number) => number;
}

/** Sizes in pixels: the shortest bar, the space above the tallest bar, and a scale label. */
const BAR_MIN = 2.5;
const HEADROOM = 6;
const LABEL_HEIGHT = 12;

function Bars({ counts, bins, x, height }: BarsProps) {
  const line = Math.round(height * 0.78);
  const room = line - HEADROOM;
  const rates = bins.map((bin, at) => {
    const [done = 0, waiting = 0, due = 0, dead = 0] = timelineStates.map((kind) =>
      ratePerSecond(bin, counts[kind][at] ?? 0),
    );
    return { bin, done, waiting, due, dead, total: done + waiting + due };
  });
  const { heightOf, marks } = rateScale(rates.map(({ total, dead }) => Math.max(total, dead)));
  const paths = { done: "", waiting: "", due: "", dead: "" };
  for (const { bin, total, ...of } of rates) {
    const left = x(bin.from);
    const right = x(bin.to);
    const [start, width] = [left, Math.max(right - left - 1, 1)].map((each) => each.toFixed(1));
    const bar = (top: number, length: number): string =>
      `M${start} ${top.toFixed(1)}h${width}v${length.toFixed(1)}H${start}z`;
    let top = line;
    for (const kind of timelineStates) {
      if (of[kind] === 0) continue;
      const exact =
        kind === "dead"
          ? heightOf(of.dead) * (height - line - 2)
          : (heightOf(total) * room * of[kind]) / total;
      const length = Math.max(exact, BAR_MIN);
      paths[kind] += kind === "dead" ? bar(line + 1, length) : bar((top -= length), length);
    }
  }
  const isCrowded = room / marks.length < LABEL_HEIGHT;
  return (
    <>
      {marks.map(({ height: share, label }, at) => {
        const y = Math.round(line - share * room) + 0.5;
        return (
          <g class="scale">
            <line x1={-3} x2="100%" y1={y} y2={y} />
            {(!isCrowded || at % 2 === 0) && (
              <text x={-6} y={y}>
                {label}
              </text>
            )}
          </g>
        );
      })}
      {timelineStates.map((kind) => (
        <path class={kind} d={paths[kind]} />
      ))}
    </>
  );
}

export const timelineStateLabels = {
  done: "done",
  waiting: "due, still waiting",
  due: "due later",
  dead: "dead letters",
} as const;

function Tooltip({
  span,
  counts,
  ends: [first = 0, last = 0],
  place,
}: {
  readonly span: TimeSpan;
  readonly counts: TimelineCounts;
  readonly ends: readonly number[];
  readonly place: number;
}) {
  const figures = timelineStates.map(
    (kind) => [kind, counts[kind].slice(first, last + 1).reduce((a, b) => a + b, 0)] as const,
  );
  const told = figures
    .filter(([, value]) => value > 0)
    .map(
      ([kind, value]) =>
        `${formatCount(value)} ${timelineStateLabels[kind]} (${formatRate(ratePerSecond(span, value))})`,
    );
  return (
    <div class="tip" style={{ left: `${place * 100}%`, translate: `${-place * 100}%` }}>
      <b>
        {formatShortTime(span.from, now())} – {formatShortTime(span.to, now())}
      </b>{" "}
      {told.join(" · ") || "nothing"}
    </div>
  );
}
