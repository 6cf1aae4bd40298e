/** A window that slides over one series, and the interface of the functions that read it. */
import type { SampleSeries } from "../sample-source.ts";
import type { Work } from "./scope.ts";

export class SampleWindow {
  readonly times: Float64Array;
  readonly values: Float64Array;
  readonly lengthMs: number;
  /** The indexes of the oldest and the newest sample in the window. They never decrease. */
  first = 0;
  last = -1;
  endTime = NaN;
  /** Differs from `endTime` if the selector has `offset` or `@`. */
  stepTime = NaN;
  /** The function's scalar argument at this step. */
  parameter = NaN;

  constructor({ times, values }: SampleSeries, lengthMs: number) {
    this.times = times;
    this.values = values;
    this.lengthMs = lengthMs;
  }

  get count(): number {
    return this.last - this.first + 1;
  }

  time(index: number): number {
    return this.times[index] as number;
  }

  value(index: number): number {
    return this.values[index] as number;
  }
}

export interface WindowReducer {
  /** A window with fewer samples has no result. */
  readonly samplesMin: number;
  /**
   * Reads the samples from `from` up to, but not including, `to`. A long window arrives in several
   * slices with pauses between them. A new window begins when `from` is `window.first`.
   */
  scan?(window: SampleWindow, from: number, to: number): void;
  result(window: SampleWindow): number | Work<number>;
}
