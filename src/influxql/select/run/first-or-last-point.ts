/**
 * Finds the first or last point of a group that has a value. Among points with the same time, it
 * compares only the first two that it reads, as InfluxDB 1.x does.
 */
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import type { PointRef } from "./accumulators.ts";
import { comparePointTimes, winsFirstOrLastTie } from "./accumulators.ts";
import type { FunctionResultSeries } from "./function-result-series.ts";
import { emptyFunctionResultSeries } from "./function-result-series.ts";
import type { ResultGroup } from "../plan/groups.ts";
import { reversedList } from "../plan/list.ts";
import type { PointMergeOptions, PointRefBlock } from "./merge-points.ts";
import { mergePointStreams } from "./merge-points.ts";

export interface FirstOrLastPointOptions extends Omit<PointMergeOptions, "driving" | "rowsWanted"> {
  readonly slot: number;
  readonly isFirst: boolean;
  /** The timestamp of the result, or undefined to use the point's time. */
  readonly time: bigint | undefined;
}

const COMPARED = 2;

export async function findFirstOrLastPoint(
  group: ResultGroup,
  options: FirstOrLastPointOptions,
): Promise<FunctionResultSeries> {
  const { slot, isFirst, bounds, time } = options;
  const streams = isFirst === bounds.isAscending ? group.streams : reversedList(group.streams);
  const read = mergePointStreams(streams, {
    ...options,
    bounds: { ...bounds, isAscending: isFirst, takesFew: true },
    driving: [slot],
    rowsWanted: streams.length === 1 ? 1 : COMPARED,
  });
  for await (const block of read) {
    const best = bestOf(block, slot, isFirst ? "first" : "last");
    if (best === undefined) break;
    return {
      times: [time ?? best.points.time(best.row)],
      values: [valueOf(best, slot)],
      points: [best.points],
      rows: [best.row],
    };
  }
  return emptyFunctionResultSeries;
}

function bestOf(
  { points, rows }: PointRefBlock,
  slot: number,
  kind: "first" | "last",
): PointRef | undefined {
  const pointRefs = points.map((each, i) => ({ points: each, row: rows[i] ?? 0 }));
  const [first, second] = pointRefs;
  if (first === undefined || second === undefined || comparePointTimes(first, second) !== 0) {
    return first;
  }
  return winsFirstOrLastTie(valueOf(second, slot), valueOf(first, slot), kind) ? second : first;
}

function valueOf({ points, row }: PointRef, slot: number): FieldValue {
  return points.value(slot, row) ?? 0;
}
