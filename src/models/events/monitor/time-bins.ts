/** Computes the edges of the bins of a timeline. */

/** The distance from the present within which the logarithmic axis is nearly linear. */
const NEAR_MS = 20_000;
/** The units to which edges are rounded, so that the edges do not shift as time passes. */
const UNITS_MS = [864e5, 216e5, 36e5, 9e5, 3e5, 6e4, 15e3, 5e3, 1e3, 1] as const;

export type TimeScale = "linear" | "log";

export interface TimeAxis {
  readonly from: number;
  readonly to: number;
  readonly bins: number;
  readonly scale: TimeScale;
}

/**
 * Returns the ascending bin edges from `from` to `to`. There are fewer bins than requested if they
 * would be shorter than a millisecond. With "log", bins grow with their distance from `now`, in
 * both directions.
 */
export function binEdges({ from, to, bins, scale }: TimeAxis, now: number): number[] {
  const isLog = scale === "log";
  const axisPositionOf = (time: number): number => {
    return isLog ? Math.sign(time - now) * Math.log1p(Math.abs(time - now) / NEAR_MS) : time;
  };
  const start = axisPositionOf(from);
  const end = axisPositionOf(to);
  const timeAt = (edge: number): number => {
    const axisPosition = start + ((end - start) * edge) / bins;
    return isLog
      ? now + Math.sign(axisPosition) * Math.expm1(Math.abs(axisPosition)) * NEAR_MS
      : axisPosition;
  };
  const edges = [from];
  for (let edge = 1; edge < bins; edge++) {
    const exact = timeAt(edge);
    const width = Math.min(exact - timeAt(edge - 1), timeAt(edge + 1) - exact);
    const unit = (isLog && UNITS_MS.find((each) => each <= width / 2)) || 1;
    const time = Math.round(exact / unit) * unit;
    if (time > (edges.at(-1) as number) && time < to) edges.push(time);
  }
  return [...edges, to];
}
