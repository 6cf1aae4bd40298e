/** Feeds points to an InfluxQL function and collects the points that it emits. */
import type {
  FieldValue,
  PointStreamTransform,
} from "../../src/influxql/functions/point-stream-transform.ts";
import { runWithoutPausing } from "../../src/influxql/select/plan/pacer.ts";

export type TestPoint = readonly [time: bigint, value: FieldValue];

export function runPoints(made: PointStreamTransform, points: readonly TestPoint[]): TestPoint[] {
  const result: TestPoint[] = [];
  const emit = (time: bigint, value: FieldValue): void => void result.push([time, value]);
  for (const [time, value] of points) made.push(time, value, emit);
  const rest = made.end?.(emit);
  if (rest !== undefined) runWithoutPausing(rest);
  return result;
}
