/** Builds the timeline (timeline.ts) of a point function such as difference() or integral(). */
import type { FunctionLookback } from "../../functions/function-lookback.ts";
import type { EmitPoint, PointFunction } from "../../functions/point-function.ts";
import { restartPeriodOf } from "../../window-dependencies.ts";
import { windowOf } from "../compile/windows.ts";
import type { TimeWindow } from "../compile/windows.ts";
import { runWithoutPausing } from "../plan/pacer.ts";
import { clampedWindowEnd, clampedWindowStart, valuesAfter, valuesBefore } from "./timeline.ts";
import type { TimedValue, Timeline, TimelineScope } from "./timeline.ts";

export interface TimelineFunction extends FunctionLookback {
  readonly make: () => PointFunction;
}

export function transformTimeline(
  input: Timeline,
  { make, before: count, looksAhead, isEndless, spansGaps }: TimelineFunction,
  scope: TimelineScope,
): Timeline {
  const compute = async (span: TimeWindow, emit: EmitPoint): Promise<void> => {
    const { push, end } = restartAfterGaps(make, emit, scope.gapNs);
    (await valuesBefore(input, { edge: span.start, count }, scope)).forEach(push);
    await input.read(span, push);
    if (looksAhead) (await valuesAfter(input, { edge: span.end, count: 1 }, scope)).forEach(push);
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
      const last = (await valuesAfter(input, { edge: end, count }, scope)).at(-1);
      const to = last === undefined ? end : clampedWindowEnd(last.time, scope);
      const [first] = looksAhead ? await valuesBefore(input, { edge: start, count }, scope) : [];
      return {
        start: first === undefined ? start : clampedWindowStart(first.time, scope),
        end: isEndless ? periodAt(clampedWindowStart(to - 1n, scope), scope).end : to,
      };
    },
  };
}

/**
 * Returns the time span around `time` within which a function such as cumulative_sum() does not
 * restart: all windows that start in the same period (see restartPeriodOf()).
 */
function periodAt(time: bigint, scope: TimelineScope): TimeWindow {
  const { start, end } = windowOf(restartPeriodOf(scope.interval), time);
  const first =
    start <= scope.range.start ? scope.range.start : clampedWindowEnd(start - 1n, scope);
  return { start: first, end: clampedWindowEnd(end - 1n, scope) };
}

function restartAfterGaps(
  make: () => PointFunction,
  emit: EmitPoint,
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
