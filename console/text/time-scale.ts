/**
 * The scale of the time axis. By default it is logarithmic on both sides of the current time, so
 * that both seconds and weeks are visible.
 */

/**
 * Within this distance of now, the scale is nearly linear. The server's bins use the same curve.
 */
const NEAR_MS = 20_000;
const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;

/** A time axis. `from` and `to` are offsets from the current time in milliseconds. */
export interface Axis {
  readonly from: number;
  readonly to: number;
  readonly scale: "log" | "linear";
}

export const logAxis: Axis = { from: -7 * DAY, to: 30 * DAY, scale: "log" };
export const linearAxis: Axis = { from: -6 * HOUR, to: 18 * HOUR, scale: "linear" };

export interface Tick {
  readonly distance: number;
  readonly label: string;
}

/** Maps an offset from the current time to a position from 0 (left) to 1 (right). */
export function axisPosition({ from, to, scale }: Axis, distance: number): number {
  const bend = (ms: number): number =>
    scale === "log" ? Math.sign(ms) * Math.log1p(Math.abs(ms) / NEAR_MS) : ms;
  return (bend(distance) - bend(from)) / (bend(to) - bend(from));
}

/** Returns as many ticks as fit, in order of usefulness, avoiding the current time's label. */
export function ticksOf(axis: Axis, width: number): Tick[] {
  const steps =
    axis.scale === "log"
      ? [HOUR, DAY, MINUTE, 7 * DAY, 10 * MINUTE, 6 * HOUR]
      : [12, 6, 3, 9, 15, 1, 2, 4, 5].map(
          (each) => each * 2 ** Math.round(Math.log2((axis.to - axis.from) / DAY)) * HOUR,
        );
  const taken = [axisPosition(axis, 0) * width];
  return steps
    .flatMap((step) => [-step, step])
    .flatMap((distance) => {
      const x = axisPosition(axis, distance) * width;
      if (
        x < 20 ||
        x > width - 20 ||
        taken.some((each) => Math.abs(each - x) < (each === taken[0] ? 56 : 44))
      )
        return [];
      taken.push(x);
      const length = Math.abs(distance);
      const [unit, name] =
        length % DAY === 0 ? [DAY, "d"] : length % HOUR === 0 ? [HOUR, "h"] : [MINUTE, "min"];
      return [{ distance, label: `${distance < 0 ? "−" : "+"}${length / unit} ${name}` }];
    });
}
