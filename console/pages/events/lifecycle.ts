/** Describes the lifecycle of an event as sentences and as intervals for a timeline. */
import type { EventHistory, EventLife, Note, Notice } from "../../api/schemas.ts";
import { formatDuration, plural } from "../../text/numbers.ts";
import { BATCH_TAG, workflowOfTopic } from "../../text/job-names.ts";
import { formatRelativeTime, isHeldDueTime, formatShortTime } from "../../text/times.ts";

export const stateNames = {
  pending: "due later",
  ready: "waiting",
  retrying: "to be retried",
  running: "running",
  acknowledged: "done",
  dead: "dead letter",
  cancelled: "cancelled",
  removed: "removed",
} as const;

type GroupState = EventHistory["groups"][number];

export interface TimelineInterval {
  /** The CSS class: "waiting" for a wait for a worker, "due" for an attempt, "done" for a delay. */
  readonly kind: "waiting" | "due" | "done";
  readonly from: number;
  readonly to: number;
  /** The history entry, if the interval is a finished attempt. */
  readonly note?: Note;
}

/** Returns sentences that describe the event's state, starting with the worst group. */
export function describeEventState(life: EventHistory, now: number): string[] {
  const { state, dueAt = now, groups, history } = life;
  if (state === "pending" && isHeldDueTime(dueAt)) return ["Held.", reasonForHold(life)];
  if (state === "pending")
    return [
      `Due ${formatRelativeTime(Math.max(dueAt, now), now)}, at ${formatShortTime(dueAt, now)}.`,
    ];
  if (state === "removed") return ["Finished, and removed by the topic's retention."];
  if (state === "cancelled") {
    const time = history.findLast(({ kind }) => kind === "cancelled")?.time;
    return [time === undefined ? "Cancelled." : `Cancelled at ${formatShortTime(time, now)}.`];
  }
  if (groups.length === 0)
    return [
      `Fired at ${formatShortTime(dueAt, now)}.`,
      "The topic has no group yet; the first worker that subscribes gets it.",
    ];
  const order = ["dead", "retrying", "running", "ready", "pending", "acknowledged"];
  const sorted = groups.toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
  return sorted.slice(0, 5).map((inGroup) => {
    const last = history.findLast(({ group }) => group === inGroup.group);
    return last?.kind === "purged"
      ? `Purged from the dead letters of ${inGroup.group}.`
      : sentenceOf(inGroup, dueAt, now);
  });
}

function reasonForHold({ topic, meta }: EventHistory & Partial<Pick<EventLife, "meta">>): string {
  if (meta?.[BATCH_TAG] !== undefined) return "It is due when its batch has no unfinished child.";
  if (workflowOfTopic(topic) !== undefined) return "Its run waits for a signal or a child run.";
  return "It is due when the running event with this id, or the batch that it joins, has ended.";
}

function sentenceOf(inGroup: GroupState, dueAt: number, now: number): string {
  const { group, state, failures = 0, deadAt = now, nextAt = now, startedAt } = inGroup;
  const attempts = plural(failures, "attempt");
  if (state === "dead")
    return `Dead letter in ${group} since ${formatShortTime(deadAt, now)}, after ${attempts}.`;
  if (state === "acknowledged") return `Done in ${group}.`;
  const time = startedAt === undefined ? "" : ` for ${formatDuration(now - startedAt)}`;
  if (state === "running") return `Running on a worker of ${group}${time}.`;
  if (state !== "retrying")
    return `Fired at ${formatShortTime(dueAt, now)}; waiting for a worker of ${group}.`;
  const next =
    nextAt > now ? `next attempt ${formatRelativeTime(nextAt, now)}` : "waiting for a worker";
  if (failures === 0) return `Queued for redelivery to ${group}; ${next}.`;
  return `Failed in ${group} (${attempts}); ${next}.`;
}

export function describeHistoryEntry(note: Note | Notice): string {
  const { kind, time, attempt = 1, startedAt, error, from = time, to = time } = note;
  const took = startedAt === undefined ? "" : ` after ${formatDuration(time - startedAt)}`;
  const why = error === undefined ? "" : `: ${error}`;
  const texts: Readonly<Record<typeof kind, string>> = {
    fired: "Fell due",
    acknowledged: `Attempt ${attempt} acknowledged${took}`,
    failed: `Attempt ${attempt} failed${took}${why}`,
    postponed: `Postponed by its worker${took}`,
    dead: `Dead letter; attempt ${attempt} failed${took}${why}`,
    moved: isHeldDueTime(from)
      ? `Released, due ${formatShortTime(to, time)}`
      : `Moved from ${formatShortTime(from, time)} to ${formatShortTime(to, time)}`,
    cancelled: "Cancelled",
    redriven: "Queued for redelivery",
    purged: "Purged",
  };
  return texts[kind];
}

/** Returns the event's intervals in one group, in chronological order. */
export function timelineIntervalsOf(
  life: EventHistory,
  inGroup: GroupState,
  now: number,
): TimelineInterval[] {
  const stretches: TimelineInterval[] = [];
  const { dueAt = now } = life;
  // The attempts of a held event were made before it was held.
  let cursor = isHeldDueTime(dueAt)
    ? (life.history[0]?.startedAt ?? inGroup.startedAt ?? now)
    : dueAt;
  const add = (kind: TimelineInterval["kind"], to: number, note?: Note): void => {
    if (to > cursor || note !== undefined)
      stretches.push({ kind, from: Math.min(cursor, to), to, ...(note && { note }) });
    cursor = Math.max(cursor, to);
  };
  const notes = life.history.filter(({ group }) => group === inGroup.group);
  for (const [at, note] of notes.entries()) {
    if (note.kind === "redriven" || note.kind === "purged") cursor = note.time;
    if (note.attempt === undefined && note.startedAt === undefined) continue;
    add("waiting", note.startedAt ?? note.time);
    add("due", note.time, note);
    const following = notes[at + 1]?.startedAt ?? inGroup.startedAt ?? now;
    add("done", Math.min(note.nextAt ?? 0, following));
  }
  const { state, startedAt } = inGroup;
  if (state === "ready" || state === "retrying" || state === "running")
    add("waiting", startedAt ?? now);
  if (state === "running") add("due", now);
  return stretches;
}
