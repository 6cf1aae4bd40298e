/**
 * Loads the runs of the listed schedules. The server ends a response at a time limit, possibly
 * after a single schedule, so the responses are paged and each is drawn as it arrives.
 */
import { signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { ApiParams } from "../../api/call.ts";
import { toApiError } from "../../api/request.ts";
import type { ApiError } from "../../api/request.ts";
import type { ScheduleRuns } from "../../api/schemas.ts";
import { now } from "../../state/clock.ts";
import { mutationCount } from "../../state/poll.ts";
import type { Axis } from "../../text/time-scale.ts";

const EVERY_MS = 15_000;
/** The delay after a refresh, as a multiple of the time that the refresh took. */
const DELAY_FACTOR = 20;

type Query = ApiParams<"listScheduleRuns"> & { readonly limit: number };

interface Runs {
  /** The runs of each schedule, keyed by scheduleKeyOf(). */
  readonly byKey: ReadonlyMap<string, ScheduleRuns>;
  readonly error?: ApiError;
}

export function scheduleKeyOf({ topic, name }: Pick<ScheduleRuns, "topic" | "name">): string {
  return JSON.stringify([topic, name]);
}

export function useRuns(query: Query, axis: Axis): Runs {
  const runs = useMemo(() => signal<Runs>({ byKey: new Map() }), [JSON.stringify([query, axis])]);
  useEffect(() => {
    const ended = new AbortController();
    let timer: number | undefined;
    const read = async (): Promise<void> => {
      const span = { from: now() + axis.from, to: now() + axis.to };
      for (let { after, limit } = query; limit > 0;) {
        const asked = { ...query, ...span, after, limit };
        const { schedules, next } = await callApi("listScheduleRuns", asked, ended.signal);
        const added = schedules.map((each) => [scheduleKeyOf(each), each] as const);
        runs.value = { byKey: new Map([...runs.peek().byKey, ...added]) };
        after = next;
        limit = next === undefined ? 0 : limit - schedules.length;
      }
    };
    const round = async (): Promise<void> => {
      const began = performance.now();
      if (!document.hidden || runs.peek().byKey.size === 0) {
        await read().catch((error: unknown) => {
          if (!ended.signal.aborted) runs.value = { ...runs.peek(), error: toApiError(error) };
        });
      }
      if (ended.signal.aborted) return;
      timer = setTimeout(round, Math.max(EVERY_MS, (performance.now() - began) * DELAY_FACTOR));
    };
    void round();
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [runs, mutationCount.value]);
  return runs.value;
}
