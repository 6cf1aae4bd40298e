/** Estimates when a group will catch up, and explains why it has a backlog. */
import type { Group } from "../../api/schemas.ts";
import { formatApproximate, formatDuration, plural } from "../../text/numbers.ts";

/** A group counts as late when its oldest waiting event is older than this. */
export const LATE_MS = 60_000;

/** The recent rates of a group, in events per second. */
export interface GroupRates {
  readonly fired: number;
  readonly acknowledged: number;
  readonly failed: number;
  readonly died: number;
}

type GroupStatus = Pick<
  Group,
  "paused" | "waiting" | "retrying" | "out" | "memberCount" | "members" | "limits" | "oldestDueAt"
>;

export interface DiagnosisInput {
  readonly group: GroupStatus;
  readonly pace: GroupRates | undefined;
  readonly now: number;
  readonly isTopicPaused: boolean;
  /** The group's most recent error message. */
  readonly error: string | undefined;
}

/** Whether a dead letter holds up the later events of its key. */
export function blocksKeys({ perKey }: Group["limits"]): boolean {
  return perKey?.ordered === true && perKey.onDead !== "continue";
}

export function formatCatchUpTime(
  { waiting = 0, out = 0, oldestDueAt }: GroupStatus,
  pace: GroupRates | undefined,
  now: number,
): string {
  if (waiting + out === 0 || now - (oldestDueAt ?? now) < 3000) return "now";
  if (pace === undefined) return "…";
  const gain = pace.acknowledged + pace.died - pace.fired;
  if (gain < 0) return `grows by ${formatApproximate(-gain)}/s`;
  return gain === 0 ? "no progress" : formatDuration(((waiting + out) / gain) * 1000);
}

export function explainBacklog({ group, pace, now, isTopicPaused, error }: DiagnosisInput): string {
  const {
    paused,
    waiting = 0,
    retrying = 0,
    out = 0,
    memberCount = 0,
    members = [],
    limits,
    oldestDueAt = now,
  } = group;
  if (paused || isTopicPaused)
    return `Delivery is paused for ${paused ? "this group" : "the whole topic"}. Events are held.`;
  if (memberCount === 0) return "No worker is connected. Events wait until one subscribes.";
  if (pace !== undefined && pace.failed > 0 && pace.failed >= pace.acknowledged) {
    if (error?.startsWith("Not acknowledged"))
      return "Acknowledgements arrive too late or not at all. Increase the topic's ack timeout.";
    const share = pace.acknowledged === 0 ? "Every attempt fails" : "Most attempts fail";
    return `${share}, ${formatApproximate(pace.failed)} per second.`;
  }
  if (now - oldestDueAt < 3000) return "The group keeps up.";
  if (waiting > 0 && retrying === waiting)
    return `${plural(retrying, "failed event waits", "failed events wait")} for the next attempt.`;
  if (waiting === 0)
    return `No events are waiting, but workers have not acknowledged ${plural(out, "event")} yet.`;
  if (limits.perKey?.ordered === true)
    return "Events wait for earlier events of their key, or for the group's limits.";
  if (Object.keys(limits).length > 0) return "The group's limits are throttling delivery.";
  if (members.every(({ credits }) => credits === 0)) {
    const next =
      pace?.acknowledged === 0
        ? "and acknowledge none. They may be stuck"
        : "and are too slow for more. Add workers, or increase their concurrency";
    return `The workers hold as many events as they requested, ${next}.`;
  }
  return pace !== undefined && pace.acknowledged < pace.fired
    ? "Events fall due faster than the workers finish them. Add workers."
    : "The group is catching up.";
}
