/** The routes that manage consumer groups and their positions. */
import type { GroupInfo, SeekPosition } from "../../../engine/events/events-api.ts";
import { CronosError } from "../../../base/errors.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { timeSchema, toUnixMs, topicNameSchema } from "../event-json.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import { groupStatusFieldSchemas } from "../monitor/monitor-json.ts";
import { findMonitor } from "../monitor/monitor-of.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";

export const groupNameSchema = stringSchema({
  description: "Name of the group",
  minLength: 1,
  maxLength: 255,
});
const groupParams = objectSchema({ group: groupNameSchema });
const params = objectSchema({ topic: topicNameSchema, group: groupNameSchema });

const limitFields = {
  concurrency: optionalSchema(
    integerSchema({ description: "Events processed at the same time", minimum: 1 }),
  ),
  rate: optionalSchema(
    objectSchema(
      { events: integerSchema({ minimum: 1 }), perMs: integerSchema({ minimum: 1 }) },
      { description: "Maximum events delivered within any perMs" },
    ),
  ),
};

const orderFields = {
  ordered: optionalSchema(
    booleanSchema({
      description: "Events of a key run one at a time and in order, also across retries",
    }),
  ),
  onDead: optionalSchema(
    enumSchema(["block", "continue"], {
      description: "With ordered: whether a dead letter holds up its key; default block",
    }),
  ),
};

const Limits = objectSchema(
  {
    ...limitFields,
    perKey: optionalSchema(
      objectSchema(
        { tag: stringSchema({ minLength: 1 }), ...limitFields, ...orderFields },
        { description: "Limits for the events that share a value of a meta tag" },
      ),
    ),
  },
  { title: "GroupLimits", description: "A limit that is not set does not apply" },
);

export const GroupSchema = objectSchema(
  {
    group: stringSchema(),
    topic: stringSchema(),
    partitions: arraySchema(integerSchema()),
    committedOffsets: recordSchema(integerSchema(), {
      description:
        "By partition: the offset after the last event, in firing order, up to which all are " +
        "finished. Events not yet due may have smaller offsets; lag counts the remaining work",
    }),
    memberOffsets: recordSchema(integerSchema(), {
      description: "By subscription: one past the highest offset delivered to it",
    }),
    lastRebalanceAt: integerSchema({ description: "When a member last joined or left, Unix ms" }),
    lag: recordSchema(integerSchema(), {
      description: "By partition: due events that are neither acknowledged nor dead",
    }),
    paused: booleanSchema({ description: "Whether deliveries to it are paused" }),
    limits: Limits,
    ...groupStatusFieldSchemas,
  },
  { title: "Group" },
);
const Groups = objectSchema({ groups: arraySchema(GroupSchema) });

const Seek = objectSchema({
  partition: optionalSchema(
    integerSchema({ description: "One partition; default all", minimum: 0 }),
  ),
  position: unionSchema(
    enumSchema(["earliest", "latest"]),
    unionSchema(
      objectSchema({
        offset: integerSchema({
          description:
            "Partitions that have not reached the offset start at their end; one must have " +
            "reached it",
          minimum: 0,
        }),
      }),
      objectSchema({ time: timeSchema("the first stored event that is due at or after it") }),
      { description: '{"offset": 0} or {"time": 0}' },
    ),
    { description: '"earliest", "latest", {"offset": 0} or {"time": 0}' },
  ),
});

const listGroups = defineRoute({
  method: "GET",
  path: "/api/v1/groups",
  operation: eventOperations.listGroups,
  summary: "All groups, with an entry for each topic of a group",
  query: objectSchema({ topic: optionalSchema(topicNameSchema) }),
  responses: { 200: jsonResponseSpec("The groups", Groups) },
  async handle({ query }, backend) {
    return okResponse({
      groups: await withStatus(await backend.events.listGroups(query.topic), backend),
    });
  },
});

const getGroup = defineRoute({
  method: "GET",
  path: "/api/v1/groups/{group}",
  operation: eventOperations.getGroup,
  summary: "One group, with an entry for each of its topics; empty if there is no such group",
  params: groupParams,
  responses: { 200: jsonResponseSpec("The group", Groups) },
  async handle({ params: { group } }, backend) {
    return okResponse({ groups: await withStatus(await backend.events.getGroup(group), backend) });
  },
});

const createGroup = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}/groups/{group}",
  operation: eventOperations.createGroup,
  summary: "Create a group that starts at the oldest event; an existing one is kept",
  params,
  responses: { 200: jsonResponseSpec("The group", GroupSchema) },
  async handle({ params: { topic, group } }, { events }) {
    return okResponse(groupJson(await events.createGroup(group, topic)));
  },
});

const getTopicGroup = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/groups/{group}",
  operation: eventOperations.getGroup,
  summary: "The position of a group in a topic",
  params,
  responses: { 200: jsonResponseSpec("The group", GroupSchema) },
  async handle({ params: { topic, group } }, backend) {
    const all = await backend.events.getGroup(group);
    const [found] = await withStatus(
      all.filter((each) => each.topic === topic),
      backend,
    );
    if (found !== undefined) return okResponse(found);
    const text = `No group ${JSON.stringify(group)} in topic ${topic}`;
    throw new CronosError("NOT_FOUND", text, { details: { topic, group } });
  },
});

const deleteGroup = defineRoute({
  method: "DELETE",
  path: "/api/v1/topics/{topic}/groups/{group}",
  operation: eventOperations.deleteGroup,
  summary: "Delete a group's position in a topic",
  params,
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params: { topic, group } }, { events }) {
    return okResponse({ deleted: await events.deleteGroup(group, topic) });
  },
});

function pauseRoute(verb: "pause" | "resume", summary: string) {
  return defineRoute({
    method: "POST",
    path: `/api/v1/topics/{topic}/groups/{group}/${verb}`,
    operation: eventOperations.pauseGroup,
    summary,
    params,
    responses: { 200: jsonResponseSpec("The updated group", GroupSchema) },
    async handle({ params: { topic, group } }, { events }) {
      return okResponse(groupJson(await events.pauseGroup(group, topic, verb === "pause")));
    },
  });
}

const limitGroup = defineRoute({
  method: "PUT",
  path: "/api/v1/topics/{topic}/groups/{group}/limits",
  operation: eventOperations.limitGroup,
  summary: "Set the limits of a group's rate and concurrency, for all its members together",
  params,
  body: Limits,
  responses: { 200: jsonResponseSpec("The updated group", GroupSchema) },
  async handle({ params: { topic, group }, body }, { events }) {
    return okResponse(groupJson(await events.limitGroup(group, topic, body)));
  },
});

const BlockedKey = objectSchema(
  {
    key: stringSchema({ description: "The value of the tag" }),
    id: stringSchema({ description: "The id of the dead letter" }),
    waiting: integerSchema({
      description: "Events behind it, as far as the group has read the topic",
    }),
  },
  { title: "BlockedKey" },
);

const listBlockedKeys = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/groups/{group}/blocked-keys",
  operation: eventOperations.listBlockedKeys,
  summary: "The keys of an ordered group that wait until a dead letter is redriven or purged",
  params,
  query: objectSchema({
    limit: optionalSchema(
      integerSchema({ description: "Default 100", minimum: 1, maximum: 10_000 }),
    ),
    after: optionalSchema(stringSchema({ description: "The next of the previous page" })),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page of keys",
      objectSchema({ items: arraySchema(BlockedKey), next: optionalSchema(stringSchema()) }),
    ),
  },
  async handle({ params: name, query }, { events }) {
    return okResponse(await events.listBlockedKeys({ ...name, ...query }));
  },
});

const seekGroup = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/groups/{group}/seek",
  operation: eventOperations.seekGroup,
  summary: "Move a group to an end, an offset or a due time; its open deliveries become invalid",
  params,
  body: Seek,
  responses: { 200: jsonResponseSpec("The updated group", GroupSchema) },
  async handle({ params: { topic, group }, body }, { events }) {
    const position = seekPosition(body.position);
    const to = { ...(body.partition === undefined ? {} : { partition: body.partition }), position };
    return okResponse(groupJson(await events.seekGroup(group, topic, to)));
  },
});

export const groupRoutes = defineRouteGroup("Groups", {
  listGroups,
  getGroup,
  createGroup,
  getTopicGroup,
  deleteGroup,
  pauseGroup: pauseRoute("pause", "Pause deliveries to a group"),
  resumeGroup: pauseRoute("resume", "Resume deliveries to a paused group"),
  limitGroup,
  listBlockedKeys,
  seekGroup,
});

function seekPosition(position: InferSchemaValue<typeof Seek>["position"]): SeekPosition {
  if (typeof position === "string") return position;
  if ("offset" in position) return position;
  return { time: toUnixMs(position.time, "body.position.time") };
}

async function withStatus(groups: readonly GroupInfo[], backend: HttpBackend): Promise<object[]> {
  const standings = await findMonitor(backend)?.groups(groups);
  return mapInSlices(backend, groups, (group, at) => ({ ...groupJson(group), ...standings?.[at] }));
}

function groupJson(info: GroupInfo): InferSchemaValue<typeof GroupSchema> {
  return {
    group: info.group,
    topic: info.topic,
    partitions: info.partitions,
    committedOffsets: Object.fromEntries(info.committedOffsets),
    memberOffsets: Object.fromEntries(info.memberOffsets),
    lastRebalanceAt: info.lastRebalanceAt,
    lag: Object.fromEntries(info.lag),
    paused: info.paused,
    limits: info.limits,
  };
}
