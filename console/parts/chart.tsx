/** Lines over time. They differ in their dashes as well as in colour. */
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { now } from "../state/clock.ts";
import { written } from "../text/times.ts";
import { useWidth } from "./use-width.ts";
import { duration } from "../text/figures.ts";

const dashes = [[], [8, 4], [2, 3], [10, 3, 2, 3], [4, 4]];
const COLOURS = 6;
const roundSeconds = [
  0.2, 0.5, 1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10_800, 21_600, 86_400, 604_800, 8_640_000,
];

export interface Line {
  readonly label: string;
  /** Unix ms, ascending. */
  readonly times: readonly number[];
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  readonly label: string;
  readonly lines: readonly Line[];
  readonly height: number;
  /** Its values are durations, in seconds. */
  readonly isDuration?: boolean;
}

/** New data keeps the zoom and the lines that were hidden. */
export function Chart(props: ChartProps) {
  const { label, lines, height } = props;
  const [element, width] = useWidth();
  const plot = useRef<uPlot>(undefined);
  const kept = useRef<Kept>({ hidden: new Set(), zoom: undefined }).current;
  const data =
    lines.length === 0
      ? [[]]
      : uPlot.join(lines.map(({ times, values }) => [[...times], [...values]]));
  useEffect(() => {
    if (element.current === null) return undefined;
    const made = (plot.current = new uPlot(
      optionsOf(props, kept),
      data as uPlot.AlignedData,
      element.current,
    ));
    made.over.addEventListener("dblclick", () => (kept.zoom = undefined));
    return () => made.destroy();
  }, [JSON.stringify(lines.map((line) => line.label))]);
  useEffect(() => {
    plot.current?.setData(data as uPlot.AlignedData);
    if (kept.zoom !== undefined) plot.current?.setScale("x", kept.zoom);
  }, [lines]);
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

function optionsOf({ lines, height, isDuration }: ChartProps, kept: Kept): uPlot.Options {
  const format = isDuration
    ? (seconds: number) => (seconds === 0 ? "0" : duration(seconds * 1000))
    : undefined;
  const colour = (name: string) => () =>
    getComputedStyle(document.body).getPropertyValue(`--${name}`);
  const axis = {
    stroke: colour("dim"),
    ticks: { show: false },
    font: "11px Inter, system-ui, sans-serif",
  };
  const short =
    format ??
    new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 }).format;
  const series = lines.map(({ label }, at) => ({
    label,
    show: !kept.hidden.has(label),
    stroke: colour(`line-${at % COLOURS}`),
    width: 1.5,
    dash: (dashes[at % dashes.length] ?? []).map((each) => each * devicePixelRatio),
    value: (_: uPlot, value: number | null) => (value === null ? "" : (format ?? String)(value)),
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
  const timeTicks = (_: uPlot, times: number[]): string[] => {
    const span = (times.at(-1) ?? now()) - (times[0] ?? 0);
    return times.map((time) =>
      span > 864e5 ? written(time, "month") : written(time, "clock").slice(0, span > 6e5 ? 5 : 8),
    );
  };
  return {
    width: 300,
    height,
    ms: 1,
    ...(isDuration && { scales: { y: { range: (_, __, most) => [0, Math.max(most * 1.1, 1)] } } }),
    series: [
      { label: "Time", value: (_, time) => (time === null ? "" : written(time, "full")) },
      ...series,
    ],
    axes: [
      { ...axis, grid: { show: false }, space: 64, size: 28, values: timeTicks },
      {
        ...axis,
        grid: { stroke: colour("rule"), width: 1 },
        size: 64,
        ...(isDuration && { incrs: roundSeconds }),
        values: (_, values) => values.map((each) => short(each)),
      },
    ],
    hooks: { setSeries: [setSeries], setSelect: [setSelect] },
  };
}
