/** The routes that manage topics, their settings and their partitions. */
import { CronosError } from "../../../base/errors.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { topicName } from "../event-json.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponse, ok, route, routeGroup } from "../route.ts";
import { array, boolean, integer, object, optional, string } from "../schema.ts";
import type { TopicInfo } from "../../../engine/events/events-api.ts";
import { topicStatusFields } from "../monitor/monitor-json.ts";
import { findMonitor } from "../monitor/monitor-of.ts";

const params = object({ topic: topicName });

const settingFields = {
  partitions: integer({ description: "1 to 1024; fixed when the topic is created" }),
  retentionMs: integer({
    description: "Fired and acknowledged events older than this are removed; 0 = keep",
  }),
  retentionBytes: integer({
    description: "Oldest fired and acknowledged events are removed above this size; 0 = no limit",
  }),
  dedupTtlMs: integer({ description: "How long an id is remembered" }),
  maxAttempts: integer({ description: "Deliveries to a group before an event is a dead letter" }),
  ackTimeoutMs: integer({ description: "Time a consumer has to acknowledge" }),
  retryBackoffMs: integer({ description: "Wait before the first retry; doubles with each one" }),
};

const SettingsBody = object(
  {
    partitions: optional(settingFields.partitions),
    retentionMs: optional(settingFields.retentionMs),
    retentionBytes: optional(settingFields.retentionBytes),
    dedupTtlMs: optional(settingFields.dedupTtlMs),
    maxAttempts: optional(settingFields.maxAttempts),
    ackTimeoutMs: optional(settingFields.ackTimeoutMs),
    retryBackoffMs: optional(settingFields.retryBackoffMs),
  },
  { title: "TopicSettings", description: "Absent settings keep their value, or get the default" },
);

export const Topic = object(
  {
    topic: string(),
    ...settingFields,
    createdAt: integer(),
    paused: boolean({ description: "Whether deliveries of its events are paused" }),
    pending: integer({ description: "Events not yet due" }),
    ...topicStatusFields,
  },
  { title: "Topic" },
);

const Partition = object(
  {
    topic: string(),
    partition: integer(),
    highWatermark: integer({ description: "Events with a smaller offset are durable" }),
    firstOffset: integer({ description: "Oldest stored offset" }),
    lastOffset: integer({ description: "Newest stored offset; -1 if there never was one" }),
    bytes: integer({ description: "Size of the stored events" }),
  },
  { title: "Partition" },
);

const listTopics = route({
  method: "GET",
  path: "/api/v1/topics",
  operation: eventOperations.listTopics,
  summary: "All topics with their settings",
  responses: { 200: jsonResponse("The topics", object({ topics: array(Topic) })) },
  async handle(_request, backend) {
    return ok({ topics: await withStatus(await backend.events.listTopics(), backend) });
  },
});

const getTopic = route({
  method: "GET",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.listTopics,
  summary: "One topic with its settings",
  params,
  responses: { 200: jsonResponse("The topic", Topic) },
  async handle({ params: { topic } }, backend) {
    const all = await backend.events.listTopics();
    const [found] = await withStatus(
      all.filter((each) => each.topic === topic),
      backend,
    );
    if (found !== undefined) return ok(found);
    throw new CronosError("NOT_FOUND", `No topic ${JSON.stringify(topic)}`, { details: { topic } });
  },
});

const configureTopic = route({
  method: "PUT",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.configureTopic,
  summary: "Create a topic, or change its settings (not its partitions)",
  params,
  body: SettingsBody,
  isBodyOptional: true,
  responses: { 200: jsonResponse("The updated topic", Topic) },
  async handle({ params: { topic }, body }, { events }) {
    return ok(await events.configureTopic(topic, body));
  },
});

function pauseRoute(verb: "pause" | "resume", summary: string) {
  return route({
    method: "POST",
    path: `/api/v1/topics/{topic}/${verb}`,
    operation: eventOperations.pauseTopic,
    summary,
    params,
    responses: { 200: jsonResponse("The updated topic", Topic) },
    async handle({ params: { topic } }, { events }) {
      return ok(await events.pauseTopic(topic, verb === "pause"));
    },
  });
}

const deleteTopic = route({
  method: "DELETE",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.deleteTopic,
  summary: "Remove a topic with its events, groups, schedules and dead letters",
  params,
  responses: { 200: jsonResponse("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { topic } }, { events }) {
    return ok({ deleted: await events.deleteTopic(topic) });
  },
});

const listPartitions = route({
  method: "GET",
  path: "/api/v1/topics/{topic}/partitions",
  operation: eventOperations.listPartitions,
  summary: "The partitions of a topic",
  params,
  responses: { 200: jsonResponse("The partitions", object({ partitions: array(Partition) })) },
  async handle({ params: { topic } }, { events }) {
    return ok({ partitions: await events.listPartitions(topic) });
  },
});

export const topicRoutes = routeGroup("Topics", {
  listTopics,
  getTopic,
  configureTopic,
  pauseTopic: pauseRoute("pause", "Pause the deliveries of a topic; its events still become due"),
  resumeTopic: pauseRoute("resume", "Resume the deliveries of a paused topic"),
  deleteTopic,
  listPartitions,
});

async function withStatus(topics: readonly TopicInfo[], backend: HttpBackend): Promise<object[]> {
  const standings = await findMonitor(backend)?.topics(topics.map(({ topic }) => topic));
  return topics.map((topic, at) => ({ ...topic, ...standings?.[at] }));
}
