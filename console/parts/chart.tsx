/** A line chart over time. Lines differ in dash pattern as well as in colour. */
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { formatDuration, formatChartValue, scaleLabels } from "../text/numbers.ts";
import { tickLabel, formatTime } from "../text/times.ts";
import { useWidth } from "./use-width.ts";

const dashes = [[], [8, 4], [2, 3], [10, 3, 2, 3], [4, 4]];
const COLOURS = 6;
const NEAR_PIXELS = 20;
/** The maximum width of a character in an axis label, in pixels. */
const CHARACTER_WIDTH = 7;
const roundSeconds = [
  0.2, 0.5, 1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10_800, 21_600, 86_400, 604_800, 8_640_000,
];

export interface Line {
  readonly label: string;
  /** The timestamps in Unix ms, in ascending order. */
  readonly times: readonly number[];
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  readonly label: string;
  readonly lines: readonly Line[];
  readonly height: number;
  /**
   * Times that the axis must include even without data, such as the bounds of the queried range.
   */
  readonly includes?: readonly number[];
  /** Whether the values are durations in seconds. */
  readonly isDuration?: boolean;
}

/** Renders the chart. The zoom and the hidden lines are preserved when the data changes. */
export function Chart(props: ChartProps) {
  const { label, lines, height, includes = [] } = props;
  const [element, width] = useWidth();
  const plot = useRef<uPlot>(undefined);
  const kept = useRef<Kept>({ hidden: new Set(), zoom: undefined }).current;
  const data = uPlot.join([
    [[...includes]],
    ...lines.map(({ times, values }): uPlot.AlignedData => [[...times], [...values]]),
  ]);
  useEffect(() => {
    if (element.current === null) return undefined;
    const made = (plot.current = new uPlot(optionsOf(props, kept), data, element.current));
    made.over.addEventListener("dblclick", () => (kept.zoom = undefined));
    return () => made.destroy();
  }, [JSON.stringify(lines.map((line) => line.label))]);
  useEffect(() => {
    plot.current?.setData(data);
    if (kept.zoom !== undefined) plot.current?.setScale("x", kept.zoom);
  }, [lines, includes.join()]);
  useEffect(() => plot.current?.setSize({ width, height }));
  return (
    <div
      ref={element}
      class="chart"
      role="img"
      aria-label={label}
      style={{ minHeight: `${height}px` }}
    />
  );
}

interface Kept {
  readonly hidden: Set<string>;
  zoom: { min: number; max: number } | undefined;
}

/**
 * Returns the hover radius, so that a line with no point at the cursor only shows a nearby point.
 */
function nearness({ data }: uPlot, line: number, at: number): number | null {
  return data[line]?.[at] === undefined ? NEAR_PIXELS : null;
}

function timeTicks(_: uPlot, times: number[]): string[] {
  const stepMs = (times[1] ?? 0) - (times[0] ?? 0);
  return times.map((time) => tickLabel(time, stepMs > 0 ? stepMs : 1000));
}

function optionsOf({ lines, height, isDuration }: ChartProps, kept: Kept): uPlot.Options {
  const format = isDuration
    ? (seconds: number) => (seconds === 0 ? "0" : formatDuration(seconds * 1000))
    : formatChartValue;
  const colour = (name: string) => () =>
    getComputedStyle(document.body).getPropertyValue(`--${name}`);
  const axis = {
    stroke: colour("dim"),
    ticks: { show: false },
    font: "11px Inter, system-ui, sans-serif",
  };
  const series = lines.map(({ label }, at) => ({
    label,
    show: !kept.hidden.has(label),
    stroke: colour(`line-${at % COLOURS}`),
    width: 1.5,
    dash: (dashes[at % dashes.length] ?? []).map((each) => each * devicePixelRatio),
    // The value is undefined at times where only other lines have a point.
    value: (_: uPlot, value?: number | null) => (typeof value === "number" ? format(value) : ""),
  }));
  const setSeries = (_: uPlot, at: number | null, { show }: uPlot.Series): void => {
    const label = lines[(at ?? 0) - 1]?.label;
    if (label !== undefined && show !== undefined) kept.hidden[show ? "delete" : "add"](label);
  };
  const setSelect = (plot: uPlot): void => {
    const { left, width } = plot.select;
    if (width > 0)
      kept.zoom = { min: plot.posToVal(left, "x"), max: plot.posToVal(left + width, "x") };
  };
  return {
    width: 300,
    height,
    ms: 1,
    cursor: { hover: { prox: nearness } },
    ...(isDuration && { scales: { y: { range: (_, __, most) => [0, Math.max(most * 1.1, 1)] } } }),
    series: [
      { label: "Time", value: (_, time) => (time === null ? "" : formatTime(time, "full")) },
      ...series,
    ],
    axes: [
      { ...axis, grid: { show: false }, space: 72, size: 28, values: timeTicks },
      {
        ...axis,
        grid: { stroke: colour("rule"), width: 1 },
        size: (_, labels) =>
          16 + CHARACTER_WIDTH * Math.max(2, ...(labels ?? []).map(({ length }) => length)),
        ...(isDuration && { incrs: roundSeconds }),
        values: (_, values) => (isDuration ? values.map(format) : scaleLabels(values)),
      },
    ],
    hooks: { setSeries: [setSeries], setSelect: [setSelect] },
  };
}
