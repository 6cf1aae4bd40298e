/**
 * The heights of the bars on the time axis. Bins differ in width, so a bar is a rate and not a
 * count. The scale is logarithmic, so that a burst does not hide the ordinary load beside it.
 */
import { about, rateUnit } from "./figures.ts";

/** Factors of ten between the bottom and the top of a lane. */
const DECADES = 3;

export interface RateScale {
  /** Of events per second: 0 at the bottom, 1 at the top. */
  readonly heightOf: (perSecond: number) => number;
  /** One for each factor of ten, from the top. None if there are no events. */
  readonly marks: readonly { readonly height: number; readonly label: string }[];
}

/** Events per second. */
export function rateIn(span: { readonly from: number; readonly to: number }, events: number) {
  return (events * 1000) / Math.max(span.to - span.from, 1);
}

/** Its top is the first power of ten that no rate exceeds. */
export function rateScale(rates: readonly number[]): RateScale {
  const most = Math.max(0, ...rates);
  if (most === 0) return { heightOf: () => 0, marks: [] };
  // A tenth, so that the lowest mark is no smaller than 0.1.
  const [unit, seconds] = rateUnit(most / 10);
  const top = Math.ceil(Math.log10(most * seconds));
  return {
    heightOf: (perSecond) => Math.max(1 + (Math.log10(perSecond * seconds) - top) / DECADES, 0),
    marks: Array.from({ length: DECADES }, (_, step) => ({
      height: 1 - step / DECADES,
      label: `${powerOfTen(top - step)}/${unit}`,
    })),
  };
}

function powerOfTen(power: number): string {
  const thousands = Math.min(Math.max(Math.floor(power / 3), 0), 3);
  return about(10 ** (power - thousands * 3)) + ["", "k", "M", "G"][thousands];
}
