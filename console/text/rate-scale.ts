/**
 * The heights of the bars on the time axis. Bins differ in width, so a bar is a rate and not a
 * count. The scale is logarithmic, so that a burst does not hide the ordinary load beside it.
 */
import { formatApproximate, rateUnit } from "./numbers.ts";

/** The number of powers of ten between the bottom and the top of a lane. */
const DECADES = 3;

export interface RateScale {
  /** Maps a rate in events per second to a height from 0 (bottom) to 1 (top). */
  readonly heightOf: (perSecond: number) => number;
  /** A grid line for each power of ten, from the top down. It is empty if there are no events. */
  readonly marks: readonly { readonly height: number; readonly label: string }[];
}

/** Converts an event count in a time span to events per second. */
export function ratePerSecond(
  span: { readonly from: number; readonly to: number },
  events: number,
) {
  return (events * 1000) / Math.max(span.to - span.from, 1);
}

/** Returns a scale whose top is the smallest power of ten that no rate exceeds. */
export function rateScale(rates: readonly number[]): RateScale {
  const most = Math.max(0, ...rates);
  if (most === 0) return { heightOf: () => 0, marks: [] };
  // Choose the unit for a tenth of the maximum, so that the lowest label is at least 0.1.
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
  return formatApproximate(10 ** (power - thousands * 3)) + ["", "k", "M", "G"][thousands];
}
