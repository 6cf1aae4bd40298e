/** Computes the current rates of groups from the counters polled during the last minute. */
import { useMemo } from "preact/hooks";
import { call } from "../../api/call.ts";
import type { Group, Topic } from "../../api/schemas.ts";
import { usePoll } from "../../state/poll.ts";
import type { Poll } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import type { Pace } from "./diagnosis.ts";

const WINDOW_MS = 60_000;
/** A rate is shown only after this long or this many events, so that one event cannot double it. */
const SURE_MS = 12_000;
const SURE_EVENTS = 10;

export interface PacedGroup extends Group {
  readonly pace: Pace | undefined;
  readonly isTopicPaused: boolean;
}

interface Sample {
  readonly time: number;
  readonly totals: ReadonlyMap<string, Pace>;
}

export function keyOf({ topic, group }: Pick<Group, "topic" | "group">): string {
  return JSON.stringify([topic, group]);
}

/** Polls the groups of one topic, or of all topics, and adds their rates. */
export function useGroups(topic: string | undefined): Poll<PacedGroup[]> {
  const samples = useMemo<Sample[]>(() => [], [topic]);
  const load = async (signal: AbortSignal): Promise<PacedGroup[]> => {
    const asked =
      topic === undefined
        ? call("listTopics", {}, signal)
        : call("getTopic", { topic }, signal).then((one) => ({ topics: [one] }));
    const [{ groups }, { topics }] = await Promise.all([
      call("listGroups", { topic }, signal),
      asked,
    ]);
    return paced(groups, topics, samples);
  };
  return usePoll(["paced groups", topic], may("listGroups") ? load : undefined);
}

function paced(
  groups: readonly Group[],
  topics: readonly Topic[],
  samples: Sample[],
): PacedGroup[] {
  const byName = new Map(topics.map((each) => [each.topic, each]));
  const totalOf = ({ topic, totals }: Group): Pace => ({
    acknowledged: 0,
    failed: 0,
    died: 0,
    ...totals,
    fired: byName.get(topic)?.fired ?? 0,
  });
  const time = performance.now();
  while (samples.length > 1 && time - (samples[0]?.time ?? 0) > WINDOW_MS) samples.shift();
  const [first] = samples;
  samples.push({ time, totals: new Map(groups.map((group) => [keyOf(group), totalOf(group)])) });
  return groups.map((group) => {
    const before = first?.totals.get(keyOf(group));
    const after = totalOf(group);
    // The difference can be negative, because the counters reset when the server restarts.
    const rate = (name: keyof Pace): number =>
      Math.max(after[name] - (before?.[name] ?? 0), 0) / ((time - (first?.time ?? 0)) / 1000);
    const isSure =
      time - (first?.time ?? time) >= SURE_MS ||
      after.acknowledged + after.failed - ((before?.acknowledged ?? 0) + (before?.failed ?? 0)) >=
        SURE_EVENTS;
    const pace =
      before === undefined || !isSure
        ? undefined
        : {
            fired: rate("fired"),
            acknowledged: rate("acknowledged"),
            failed: rate("failed"),
            died: rate("died"),
          };
    return { ...group, pace, isTopicPaused: byName.get(group.topic)?.paused ?? false };
  });
}
