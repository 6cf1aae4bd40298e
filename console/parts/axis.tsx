/**
 * What is due when. A bar is the count of its bin. Done is grey, due is blue and hatched once it
 * waits, and dead letters hang below the line, so that no colour is needed to tell them apart.
 */
import { useSignal } from "@preact/signals";
import { call } from "../api/call.ts";
import type { Answer } from "../api/call.ts";
import { param } from "../state/address.ts";
import { now, tick } from "../state/clock.ts";
import { usePoll } from "../state/poll.ts";
import type { Poll } from "../state/poll.ts";
import { may } from "../state/session.ts";
import { count } from "../text/figures.ts";
import { linearAxis, logAxis, placeOf, ticksOf } from "../text/time-scale.ts";
import type { Axis } from "../text/time-scale.ts";
import { moment, written } from "../text/times.ts";
import { useWidth } from "./use-width.ts";

export type Timeline = Answer<"getTimeline">;
export const kinds = ["done", "waiting", "due", "dead"] as const;
export type Counts = Readonly<Record<(typeof kinds)[number], readonly number[]>>;

export interface Span {
  readonly from: number;
  readonly to: number;
}

export function chosenAxis(): Axis {
  return param("axis") === "linear" ? linearAxis : logAxis;
}

export function useTimeline(
  axis: Axis,
  more: { readonly topic?: string; readonly after?: string | undefined; readonly limit?: number },
): Poll<Timeline> {
  const bins = innerWidth < 720 ? 60 : 150;
  const load = (signal: AbortSignal): Promise<Timeline> => {
    return call(
      "getTimeline",
      { ...more, from: now() + axis.from, to: now() + axis.to, scale: axis.scale, bins },
      signal,
    );
  };
  return usePoll(["timeline", axis, more], may("getTimeline") ? load : undefined, 5000);
}

/** The labels above the lanes, with the clock at now. */
export function Ticks({ axis }: { readonly axis: Axis }) {
  const [element, width] = useWidth();
  const left = (distance: number) => ({ left: `${placeOf(axis, distance) * 100}%` });
  return (
    <div ref={element} class="ticks">
      {ticksOf(axis, width).map(({ distance, label }) => (
        <span aria-hidden="true" style={left(distance)}>
          {label}
        </span>
      ))}
      <b style={left(0)}>{written(tick.value, "clock")}</b>
    </div>
  );
}

interface LaneProps {
  readonly axis: Axis;
  readonly bins: readonly Span[];
  readonly counts: Counts | undefined;
  readonly height: number;
  readonly selected?: Span | undefined;
  /** By dragging, or a click on one bin. */
  readonly onSelect: (span: Span) => void;
}

export function Lane({ axis, bins, counts, height, selected, onSelect }: LaneProps) {
  const [element, width] = useWidth();
  const [over, begun] = [useSignal<number>(), useSignal<number>()];
  const time = tick.value;
  const x = (at: number): number => Math.min(Math.max(placeOf(axis, at - time), 0), 1) * width;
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
  const shade = (span: Span | undefined, kind: string) =>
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
      class="lane"
      aria-hidden="true"
      style={{ height: `${height}px` }}
      {...pointer}
    >
      <svg width={width} height={height}>
        {shade(selected, "selected")}
        {shade(pointed, "pointed")}
        {counts && (
          <Bars
            counts={counts}
            edges={bins.map(({ from, to }) => [x(from), x(to)])}
            height={height}
          />
        )}
        <rect class="now" x={x(time) - 0.75} width={1.5} height={height} />
      </svg>
      {pointed && counts && (
        <Tip span={pointed} counts={counts} ends={ends} place={x(pointed.to) / width} />
      )}
    </div>
  );
}

function Bars({
  counts,
  edges,
  height,
}: {
  readonly counts: Counts;
  readonly edges: readonly (readonly [number, number])[];
  readonly height: number;
}) {
  const line = Math.round(height * 0.76);
  const totals = edges.map(
    (_, at) => (counts.done[at] ?? 0) + (counts.waiting[at] ?? 0) + (counts.due[at] ?? 0),
  );
  // Logarithmic too: a bin of a day would leave nothing to see of a bin of seconds.
  const lengthOf = (value: number, most: number, room: number): number =>
    value === 0 ? 0 : Math.max((Math.log1p(value) / Math.log1p(most)) * room, 3);
  const [most, mostDead] = [Math.max(...totals), Math.max(...counts.dead)];
  const paths = { done: "", waiting: "", due: "", dead: "" };
  for (const [at, [left, right]] of edges.entries()) {
    const [x, width] = [left, Math.max(right - left - 1, 1)].map((each) => each.toFixed(1));
    const bar = (top: number, length: number): string =>
      `M${x} ${top.toFixed(1)}h${width}v${length.toFixed(1)}H${x}z`;
    const total = totals[at] ?? 0;
    let top = line;
    for (const kind of kinds) {
      const value = counts[kind][at] ?? 0;
      if (value === 0) continue;
      const length =
        kind === "dead"
          ? lengthOf(value, mostDead, height - line - 2)
          : Math.max((lengthOf(total, most, line - 5) * value) / total, 2);
      paths[kind] += kind === "dead" ? bar(line + 1, length) : bar((top -= length), length);
    }
  }
  return (
    <>
      {kinds.map((kind) => (
        <path class={kind} d={paths[kind]} />
      ))}
    </>
  );
}

export const kindNames = {
  done: "done",
  waiting: "due, still waiting",
  due: "due later",
  dead: "dead letters",
} as const;

function Tip({
  span,
  counts,
  ends: [first = 0, last = 0],
  place,
}: {
  readonly span: Span;
  readonly counts: Counts;
  readonly ends: readonly number[];
  readonly place: number;
}) {
  const figures = kinds.map(
    (kind) => [kind, counts[kind].slice(first, last + 1).reduce((a, b) => a + b, 0)] as const,
  );
  const told = figures
    .filter(([, value]) => value > 0)
    .map(([kind, value]) => `${count(value)} ${kindNames[kind]}`);
  return (
    <div class="tip" style={{ left: `${place * 100}%`, translate: `${-place * 100}%` }}>
      <b>
        {moment(span.from, now())} – {moment(span.to, now())}
      </b>{" "}
      {told.join(" · ") || "nothing"}
    </div>
  );
}
