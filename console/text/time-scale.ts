/** The time axis: now in the middle, and logarithmic both ways, so that seconds and weeks show. */

/** Closer to now than this it is nearly linear; the server makes its bins by the same curve. */
const NEAR_MS = 20_000;
const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;

/** Its ends are distances from now. */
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

/** Of a distance from now: 0 at the left end, 1 at the right. */
export function placeOf({ from, to, scale }: Axis, distance: number): number {
  const bend = (ms: number): number =>
    scale === "log" ? Math.sign(ms) * Math.log1p(Math.abs(ms) / NEAR_MS) : ms;
  return (bend(distance) - bend(from)) / (bend(to) - bend(from));
}

/** As many as have room, the most telling first, and none under the clock in the middle. */
export function ticksOf(axis: Axis, width: number): Tick[] {
  const steps =
    axis.scale === "log"
      ? [HOUR, DAY, MINUTE, 7 * DAY, 10 * MINUTE, 6 * HOUR]
      : [12, 6, 3, 9, 15, 1, 2, 4, 5].map(
          (each) => each * 2 ** Math.round(Math.log2((axis.to - axis.from) / DAY)) * HOUR,
        );
  const taken = [placeOf(axis, 0) * width];
  return steps
    .flatMap((step) => [-step, step])
    .flatMap((distance) => {
      const x = placeOf(axis, distance) * width;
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
