/** Computes the current rates of groups from the counters polled during the last minute. */
import { useMemo } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { Group, Topic } from "../../api/schemas.ts";
import { usePoll } from "../../state/poll.ts";
import type { Poll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import type { GroupRates } from "./diagnosis.ts";

const WINDOW_MS = 60_000;
/** A rate is shown only after this long or this many events, so that one event cannot double it. */
const SAMPLE_MS_MIN = 12_000;
const SAMPLE_EVENTS_MIN = 10;

export interface GroupWithRates extends Group {
  readonly pace: GroupRates | undefined;
  readonly isTopicPaused: boolean;
}

interface Sample {
  readonly time: number;
  readonly totals: ReadonlyMap<string, GroupRates>;
}

export function groupKeyOf({ topic, group }: Pick<Group, "topic" | "group">): string {
  return JSON.stringify([topic, group]);
}

/** Polls the groups of one topic, or of all topics, and adds their rates. */
export function useGroups(topic: string | undefined): Poll<GroupWithRates[]> {
  const samples = useMemo<Sample[]>(() => [], [topic]);
  const load = async (signal: AbortSignal): Promise<GroupWithRates[]> => {
    const asked =
      topic === undefined
        ? callApi("listTopics", {}, signal)
        : callApi("getTopic", { topic }, signal).then((one) => ({ topics: [one] }));
    const [{ groups }, { topics }] = await Promise.all([
      callApi("listGroups", { topic }, signal),
      asked,
    ]);
    return withRates(groups, topics, samples);
  };
  return usePoll(["paced groups", topic], hasPermission("listGroups") ? load : undefined);
}

function withRates(
  groups: readonly Group[],
  topics: readonly Topic[],
  samples: Sample[],
): GroupWithRates[] {
  const byName = new Map(topics.map((each) => [each.topic, each]));
  const totalOf = ({ topic, totals }: Group): GroupRates => ({
    acknowledged: 0,
    failed: 0,
    died: 0,
    ...totals,
    fired: byName.get(topic)?.fired ?? 0,
  });
  const time = performance.now();
  while (samples.length > 1 && time - (samples[0]?.time ?? 0) > WINDOW_MS) samples.shift();
  const [first] = samples;
  samples.push({
    time,
    totals: new Map(groups.map((group) => [groupKeyOf(group), totalOf(group)])),
  });
  return groups.map((group) => {
    const before = first?.totals.get(groupKeyOf(group));
    const after = totalOf(group);
    // The difference can be negative, because the counters reset when the server restarts.
    const rate = (name: keyof GroupRates): number =>
      Math.max(after[name] - (before?.[name] ?? 0), 0) / ((time - (first?.time ?? 0)) / 1000);
    const isSure =
      time - (first?.time ?? time) >= SAMPLE_MS_MIN ||
      after.acknowledged + after.failed - ((before?.acknowledged ?? 0) + (before?.failed ?? 0)) >=
        SAMPLE_EVENTS_MIN;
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
