/** The routes that manage topics, their settings and their partitions. */
import { CronosError } from "../../../base/errors.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { topicNameSchema } from "../event-json.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { TopicInfo } from "../../../engine/events/events-api.ts";
import { topicStatusFieldSchemas } from "../monitor/monitor-json.ts";
import { findMonitor } from "../monitor/monitor-of.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";

const params = objectSchema({ topic: topicNameSchema });

const settingFields = {
  partitions: integerSchema({ description: "1 to 1024; fixed when the topic is created" }),
  retentionMs: integerSchema({
    description: "Fired and acknowledged events older than this are removed; 0 = keep",
  }),
  retentionBytes: integerSchema({
    description: "Oldest fired and acknowledged events are removed above this size; 0 = no limit",
  }),
  dedupTtlMs: integerSchema({ description: "How long an id is remembered" }),
  maxAttempts: integerSchema({
    description: "Deliveries to a group before an event is a dead letter",
  }),
  ackTimeoutMs: integerSchema({ description: "Time a consumer has to acknowledge" }),
  retryBackoffMs: integerSchema({
    description: "Wait before the first retry; doubles with each one",
  }),
  deadLetterRetentionMs: integerSchema({
    description: "Dead letters are purged this long after their last attempt; 0 = keep",
  }),
};

const SettingsBody = objectSchema(
  {
    partitions: optionalSchema(settingFields.partitions),
    retentionMs: optionalSchema(settingFields.retentionMs),
    retentionBytes: optionalSchema(settingFields.retentionBytes),
    dedupTtlMs: optionalSchema(settingFields.dedupTtlMs),
    maxAttempts: optionalSchema(settingFields.maxAttempts),
    ackTimeoutMs: optionalSchema(settingFields.ackTimeoutMs),
    retryBackoffMs: optionalSchema(settingFields.retryBackoffMs),
    deadLetterRetentionMs: optionalSchema(settingFields.deadLetterRetentionMs),
  },
  { title: "TopicSettings", description: "Absent settings keep their value, or get the default" },
);

export const TopicSchema = objectSchema(
  {
    topic: stringSchema(),
    ...settingFields,
    createdAt: integerSchema(),
    paused: booleanSchema({ description: "Whether deliveries of its events are paused" }),
    pending: integerSchema({ description: "Events not yet due" }),
    ...topicStatusFieldSchemas,
  },
  { title: "Topic" },
);

const Partition = objectSchema(
  {
    topic: stringSchema(),
    partition: integerSchema(),
    highWatermark: integerSchema({ description: "Events with a smaller offset are durable" }),
    firstOffset: integerSchema({ description: "Oldest stored offset" }),
    lastOffset: integerSchema({ description: "Newest stored offset; -1 if there never was one" }),
    bytes: integerSchema({ description: "Size of the stored events" }),
  },
  { title: "Partition" },
);

const listTopics = defineRoute({
  method: "GET",
  path: "/api/v1/topics",
  operation: eventOperations.listTopics,
  summary: "All topics with their settings",
  responses: {
    200: jsonResponseSpec("The topics", objectSchema({ topics: arraySchema(TopicSchema) })),
  },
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
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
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
  responses: {
    200: jsonResponseSpec("The partitions", objectSchema({ partitions: arraySchema(Partition) })),
  },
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
  return mapInSlices(backend, topics, (topic, at) => ({ ...topic, ...standings?.[at] }));
}
