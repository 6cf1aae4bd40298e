/** Builds the timeline (timeline.ts) of a point function such as difference() or integral(). */
import type { FunctionLookback } from "../../functions/function-lookback.ts";
import type { PointEmitter, PointStreamTransform } from "../../functions/point-stream-transform.ts";
import { cumulativeResetPeriod } from "../../window-dependencies.ts";
import { windowContaining } from "../compile/windows.ts";
import type { TimeWindow } from "../compile/windows.ts";
import { runWithoutPausing } from "../plan/pacer.ts";
import {
  clampedWindowEnd,
  clampedWindowStart,
  readValuesFrom,
  readValuesBefore,
} from "./timeline.ts";
import type { TimedValue, TimedValueSource, TimelineReadContext } from "./timeline.ts";

export interface TimelineTransformSpec extends FunctionLookback {
  readonly make: () => PointStreamTransform;
}

export function transformTimeline(
  input: TimedValueSource,
  { make, before: count, looksAhead, isEndless, spansGaps }: TimelineTransformSpec,
  scope: TimelineReadContext,
): TimedValueSource {
  const compute = async (span: TimeWindow, emit: PointEmitter): Promise<void> => {
    const { push, end } = restartAfterGaps(make, emit, scope.gapNs);
    (await readValuesBefore(input, { edge: span.start, count }, scope)).forEach(push);
    await input.read(span, push);
    if (looksAhead)
      (await readValuesFrom(input, { edge: span.end, count: 1 }, scope)).forEach(push);
    end();
  };
  return {
    read: async (span, take) => {
      for (let from = span.start; from < span.end;) {
        const whole = isEndless ? periodAt(from, scope) : span;
        const first = from;
        const end = whole.end < span.end ? whole.end : span.end;
        await compute({ start: whole.start, end }, (time, value) => {
          if (time >= first && time < end) take({ time, value });
        });
        from = end;
      }
    },
    mayHave: async (span) => spansGaps === true || input.mayHave(span),
    reach: async (span) => {
      const { start, end } = await input.reach(span);
      const last = (await readValuesFrom(input, { edge: end, count }, scope)).at(-1);
      const to = last === undefined ? end : clampedWindowEnd(last.time, scope);
      const [first] = looksAhead
        ? await readValuesBefore(input, { edge: start, count }, scope)
        : [];
      return {
        start: first === undefined ? start : clampedWindowStart(first.time, scope),
        end: isEndless ? periodAt(clampedWindowStart(to - 1n, scope), scope).end : to,
      };
    },
  };
}

/**
 * Returns the time span around `time` within which a function such as cumulative_sum() does not
 * restart: all windows that start in the same period (see cumulativeResetPeriod()).
 */
function periodAt(time: bigint, scope: TimelineReadContext): TimeWindow {
  const { start, end } = windowContaining(cumulativeResetPeriod(scope.interval), time);
  const first =
    start <= scope.range.start ? scope.range.start : clampedWindowEnd(start - 1n, scope);
  return { start: first, end: clampedWindowEnd(end - 1n, scope) };
}

function restartAfterGaps(
  make: () => PointStreamTransform,
  emit: PointEmitter,
  gapNs: bigint,
): { readonly push: (value: TimedValue) => void; readonly end: () => void } {
  let made = make();
  let last: bigint | undefined;
  const end = (): void => {
    const rest = made.end?.(emit);
    if (rest !== undefined) runWithoutPausing(rest);
  };
  const push = ({ time, value }: TimedValue): void => {
    if (last !== undefined && time - last > gapNs) {
      end();
      made = make();
    }
    last = time;
    made.push(time, value, emit);
  };
  return { push, end };
}
