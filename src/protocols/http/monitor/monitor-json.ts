/** The schemas and JSON conversions for the responses of the monitoring routes. */
import type { StoredEvent } from "../../../engine/events/events-api.ts";
import type { EventStateAndHistory } from "../../../engine/monitor/topic-monitoring-reader.ts";
import type { WithPayloadSize } from "../../../engine/monitor/search-events.ts";
import { eventStates } from "../../../models/events/monitor/event-scan.ts";
import { storedEventToJson } from "../event-json.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "../schema.ts";

const at = (description: string) =>
  optionalSchema(integerSchema({ description: `${description}, Unix ms` }));
const count = (description: string) => optionalSchema(integerSchema({ description }));

export const eventStateSchema = enumSchema(eventStates);

const backlogFields = {
  waiting: count("Due events that no consumer has received"),
  retrying: count("Waiting events that have failed before"),
  out: count("Events that consumers are processing or buffering"),
  dead: count("Dead letters"),
  oldestDueAt: at("Due time of the oldest waiting or delivered event"),
};

/** The status fields that GET responses add to a topic. */
export const topicStatusFieldSchemas = {
  ...backlogFields,
  nextDueAt: at("When the next pending event is due"),
  shard: count("With several shards: the one that has the topic, or its first partition"),
  partitionShards: optionalSchema(
    arraySchema(integerSchema(), {
      description: "If the topic is divided among shards: the shard of each partition",
    }),
  ),
  published: count("Events since the topic was created"),
  fired: count("Published events that have become due"),
  groups: optionalSchema(
    integerSchema({
      description: "With several groups, waiting and out are the highest of any group",
    }),
  ),
};

const Member = objectSchema({
  id: stringSchema(),
  protocol: stringSchema({
    description: "grpc, http, resp, or library for one in the server itself",
  }),
  address: optionalSchema(stringSchema()),
  credits: integerSchema({ description: "Events that it may still be sent" }),
  out: integerSchema(),
  lastAckAt: at("When it last acknowledged"),
});

export const groupStatusFieldSchemas = {
  ...backlogFields,
  oldestDueAts: optionalSchema(
    recordSchema(integerSchema(), { description: "The same by partition" }),
  ),
  totals: optionalSchema(
    objectSchema(
      { acknowledged: integerSchema(), failed: integerSchema(), died: integerSchema() },
      { description: "Since the server started" },
    ),
  ),
  lastAckAt: at("When a member last acknowledged"),
  nextStartAt: at("While the group's rate is used up: when the next event may start"),
  memberCount: optionalSchema(integerSchema()),
  members: optionalSchema(arraySchema(Member, { description: "The first 100" })),
};

const historyEntryKinds = [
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
  group: optionalSchema(stringSchema()),
  attempt: optionalSchema(integerSchema()),
  startedAt: at("When a handler received it"),
  member: optionalSchema(stringSchema()),
  error: optionalSchema(stringSchema()),
  nextAt: at("When it may be delivered again"),
  from: at("For a move: the previous time"),
  to: at("For a move: the new time"),
};

const HistoryEntrySchema = objectSchema(
  { time: integerSchema(), kind: enumSchema(historyEntryKinds), ...attemptFields },
  { title: "Note", description: "The end of an attempt, or a change" },
);

export const TopicActivitySchema = objectSchema(
  {
    id: stringSchema(),
    time: integerSchema(),
    kind: enumSchema(["fired", ...historyEntryKinds]),
    ...attemptFields,
    skipped: count("Notices dropped before this one: the topic is too busy or the client slow"),
  },
  { title: "Notice" },
);

const GroupState = objectSchema({
  group: stringSchema(),
  state: eventStateSchema,
  failures: count("Failed attempts"),
  lastError: optionalSchema(stringSchema()),
  stack: optionalSchema(stringSchema({ description: "Stack trace of a dead letter's last error" })),
  nextAt: attemptFields.nextAt,
  deadAt: at("When it became a dead letter"),
  member: optionalSchema(stringSchema({ description: "The subscription that has it" })),
  startedAt: attemptFields.startedAt,
});

export const eventLifecycleFieldSchemas = {
  state: enumSchema([...eventStates, "cancelled", "removed"]),
  dueAt: at("When it is or was due"),
  groups: arraySchema(GroupState),
  history: arraySchema(HistoryEntrySchema, { description: "Oldest first" }),
};

export const payloadSizeSchema = integerSchema({ description: "Length of the whole payload" });

export const searchProgressFieldSchemas = {
  scanned: integerSchema({ description: "Events examined for this page" }),
  complete: booleanSchema({
    description: "False if the 200 ms limit was reached before the page was full; ask again",
  }),
};

export function eventLifecycleToJson(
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
    ...storedEventToJson(whereabouts.event),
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
export function listedEventToJson<Event extends StoredEvent>(item: WithPayloadSize<Event>): object {
  const { payload, ...rest } = item;
  const isCut = payload.length > 0 && payload.length < item.payloadBytes;
  const whole = isCut ? payload.subarray(0, wholeCharactersEnd(payload)) : payload;
  return { ...storedEventToJson({ ...item, payload: whole }), ...rest };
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
