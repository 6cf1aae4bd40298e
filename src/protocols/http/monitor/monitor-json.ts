/** The schemas and JSON conversions for the responses of the monitoring routes. */
import type { StoredEvent } from "../../../engine/events/events-api.ts";
import type { EventStateAndHistory } from "../../../engine/monitor/topic-reads.ts";
import type { WithPayloadSize } from "../../../engine/monitor/search-events.ts";
import { eventStates } from "../../../models/events/monitor/event-scan.ts";
import { storedEventJson } from "../event-json.ts";
import { array, boolean, integer, object, oneOf, optional, record, string } from "../schema.ts";

const at = (description: string) => optional(integer({ description: `${description}, Unix ms` }));
const count = (description: string) => optional(integer({ description }));

export const eventStateSchema = oneOf(eventStates);

const backlogFields = {
  waiting: count("Due events that no consumer has received"),
  retrying: count("Waiting events that have failed before"),
  out: count("Events that consumers are processing or buffering"),
  dead: count("Dead letters"),
  oldestDueAt: at("Due time of the oldest waiting or delivered event"),
};

/** The status fields that GET responses add to a topic. */
export const topicStatusFields = {
  ...backlogFields,
  nextDueAt: at("When the next pending event is due"),
  shard: count("With several shards: the one that has the topic, or its first partition"),
  partitionShards: optional(
    array(integer(), {
      description: "If the topic is divided among shards: the shard of each partition",
    }),
  ),
  published: count("Events since the topic was created"),
  fired: count("Published events that have become due"),
  groups: optional(
    integer({ description: "With several groups, waiting and out are the highest of any group" }),
  ),
};

const Member = object({
  id: string(),
  protocol: string({ description: "grpc, http, resp, or library for one in the server itself" }),
  address: optional(string()),
  credits: integer({ description: "Events that it may still be sent" }),
  out: integer(),
  lastAckAt: at("When it last acknowledged"),
});

export const groupStatusFields = {
  ...backlogFields,
  oldestDueAts: optional(record(integer(), { description: "The same by partition" })),
  totals: optional(
    object(
      { acknowledged: integer(), failed: integer(), died: integer() },
      { description: "Since the server started" },
    ),
  ),
  lastAckAt: at("When a member last acknowledged"),
  nextStartAt: at("While the group's rate is used up: when the next event may start"),
  memberCount: optional(integer()),
  members: optional(array(Member, { description: "The first 100" })),
};

const noteKinds = [
  "acknowledged",
  "failed",
  "postponed",
  "dead",
  "moved",
  "cancelled",
  "redriven",
  "purged",
] as const;

const attemptFields = {
  group: optional(string()),
  attempt: optional(integer()),
  startedAt: at("When a handler received it"),
  member: optional(string()),
  error: optional(string()),
  nextAt: at("When it may be delivered again"),
  from: at("For a move: the previous time"),
  to: at("For a move: the new time"),
};

const Note = object(
  { time: integer(), kind: oneOf(noteKinds), ...attemptFields },
  { title: "Note", description: "The end of an attempt, or a change" },
);

export const NoticeBody = object(
  {
    id: string(),
    time: integer(),
    kind: oneOf(["fired", ...noteKinds]),
    ...attemptFields,
    skipped: count("Notices dropped before this one: the topic is too busy or the client slow"),
  },
  { title: "Notice" },
);

const GroupState = object({
  group: string(),
  state: eventStateSchema,
  failures: count("Failed attempts"),
  lastError: optional(string()),
  stack: optional(string({ description: "Stack trace of a dead letter's last error" })),
  nextAt: attemptFields.nextAt,
  deadAt: at("When it became a dead letter"),
  member: optional(string({ description: "The subscription that has it" })),
  startedAt: attemptFields.startedAt,
});

export const lifecycleFields = {
  state: oneOf([...eventStates, "cancelled", "removed"]),
  dueAt: at("When it is or was due"),
  groups: array(GroupState),
  history: array(Note, { description: "Oldest first" }),
};

export const payloadSizeSchema = integer({ description: "Length of the whole payload" });

export const searchFields = {
  scanned: integer({ description: "Events examined for this page" }),
  complete: boolean({
    description: "False if the 200 ms limit was reached before the page was full; ask again",
  }),
};

export function lifecycleJson(
  { whereabouts, history }: EventStateAndHistory,
  event: { topic: string; id: string },
): object {
  if (whereabouts === undefined) {
    const last = history.findLast(({ kind }) => kind === "cancelled" || kind === "acknowledged");
    return {
      ...event,
      state: last?.kind === "cancelled" ? "cancelled" : "removed",
      groups: [],
      history,
    };
  }
  const { dueAt, groups } = whereabouts;
  return {
    ...storedEventJson(whereabouts.event),
    state: whereabouts.state,
    dueAt,
    groups,
    history,
  };
}

/**
 * Converts a listed event to JSON. A truncated payload is cut back to a character boundary, so that
 * it remains valid UTF-8.
 */
export function listedEventJson<Event extends StoredEvent>(item: WithPayloadSize<Event>): object {
  const { payload, ...rest } = item;
  const isCut = payload.length > 0 && payload.length < item.payloadBytes;
  const whole = isCut ? payload.subarray(0, wholeCharactersEnd(payload)) : payload;
  return { ...storedEventJson({ ...item, payload: whole }), ...rest };
}

function wholeCharactersEnd(bytes: Uint8Array): number {
  for (let start = bytes.length - 1; start >= Math.max(0, bytes.length - 3); start--) {
    const byte = bytes[start] as number;
    if (byte < 0x80) break;
    // The first byte of a character has as many leading ones as the character has bytes.
    if (byte >= 0xc0) return Math.clz32(~byte << 24) > bytes.length - start ? start : bytes.length;
  }
  return bytes.length;
}
