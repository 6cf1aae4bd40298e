/** The routes that manage topics, their settings and their partitions. */
import { CronosError } from "../../../base/errors.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { topicNameSchema } from "../event-json.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, boolean, integer, object, optional, string } from "../schema.ts";
import type { TopicInfo } from "../../../engine/events/events-api.ts";
import { topicStatusFields } from "../monitor/monitor-json.ts";
import { findMonitor } from "../monitor/monitor-of.ts";

const params = object({ topic: topicNameSchema });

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

export const TopicSchema = object(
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

const listTopics = defineRoute({
  method: "GET",
  path: "/api/v1/topics",
  operation: eventOperations.listTopics,
  summary: "All topics with their settings",
  responses: { 200: jsonResponseSpec("The topics", object({ topics: array(TopicSchema) })) },
  async handle(_request, backend) {
    return okResponse({ topics: await withStatus(await backend.events.listTopics(), backend) });
  },
});

const getTopic = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.listTopics,
  summary: "One topic with its settings",
  params,
  responses: { 200: jsonResponseSpec("The topic", TopicSchema) },
  async handle({ params: { topic } }, backend) {
    const all = await backend.events.listTopics();
    const [found] = await withStatus(
      all.filter((each) => each.topic === topic),
      backend,
    );
    if (found !== undefined) return okResponse(found);
    throw new CronosError("NOT_FOUND", `No topic ${JSON.stringify(topic)}`, { details: { topic } });
  },
});

const configureTopic = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.configureTopic,
  summary: "Create a topic, or change its settings (not its partitions)",
  params,
  body: SettingsBody,
  isBodyOptional: true,
  responses: { 200: jsonResponseSpec("The updated topic", TopicSchema) },
  async handle({ params: { topic }, body }, { events }) {
    return okResponse(await events.configureTopic(topic, body));
  },
});

function pauseRoute(verb: "pause" | "resume", summary: string) {
  return defineRoute({
    method: "POST",
    path: `/api/v1/topics/{topic}/${verb}`,
    operation: eventOperations.pauseTopic,
    summary,
    params,
    responses: { 200: jsonResponseSpec("The updated topic", TopicSchema) },
    async handle({ params: { topic } }, { events }) {
      return okResponse(await events.pauseTopic(topic, verb === "pause"));
    },
  });
}

const deleteTopic = defineRoute({
  method: "DELETE",
  path: "/api/v1/topics/{topic}",
  operation: eventOperations.deleteTopic,
  summary: "Remove a topic with its events, groups, schedules and dead letters",
  params,
  responses: { 200: jsonResponseSpec("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { topic } }, { events }) {
    return okResponse({ deleted: await events.deleteTopic(topic) });
  },
});

const listPartitions = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/partitions",
  operation: eventOperations.listPartitions,
  summary: "The partitions of a topic",
  params,
  responses: { 200: jsonResponseSpec("The partitions", object({ partitions: array(Partition) })) },
  async handle({ params: { topic } }, { events }) {
    return okResponse({ partitions: await events.listPartitions(topic) });
  },
});

export const topicRoutes = defineRouteGroup("Topics", {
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
