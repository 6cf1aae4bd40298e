/** The operator routes that show the shards and change their layout while the database runs. */
import { CronosError } from "../../../base/errors.ts";
import { REPLICAS_MAX, REPLICAS_MIN } from "../../../cluster/assignment.ts";
import { SHARDS_MAX } from "../../../cluster/slot-map.ts";
import { adminAccessRequest } from "../../../engine/auth/admin-request.ts";
import { serverStatisticsAccessRequest } from "../../../engine/auth/statistics-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { hashedKeyPattern } from "../../../models/documents/placement.ts";
import type { ShardChange } from "../../../sharding/shard-admin-service.ts";
import { PARTITIONS_MAX } from "../../../models/events/topics/topic.ts";
import type { HttpBackend, RouteResult } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const shard = integerSchema({ minimum: 0, maximum: SHARDS_MAX - 1 });
const node = stringSchema({
  description: "The --node-id of a node of the cluster",
  maxLength: 256,
});

const Shards = objectSchema(
  {
    isMoving: booleanSchema({
      description: "Slots, topics, replicas or leaders are still being moved",
    }),
    problem: optionalSchema(
      stringSchema({
        description: "What blocks the move, or why a topic was not moved",
      }),
    ),
    drainedNodes: arraySchema(stringSchema()),
    replicas: optionalSchema(
      integerSchema({ description: "Nodes that store each shard; absent: all" }),
    ),
    zones: optionalSchema(
      arraySchema(objectSchema({ node: stringSchema(), zone: stringSchema() })),
    ),
    shards: arraySchema(
      objectSchema({
        shard: integerSchema(),
        isUp: booleanSchema(),
        slots: integerSchema(),
        plannedSlots: integerSchema({ description: "After all moves have finished" }),
        topics: integerSchema(),
        namespaces: optionalSchema(integerSchema({ description: "With this shard as their home" })),
        homeOf: optionalSchema(
          arraySchema(stringSchema({ description: "One of the first 1,000 of these namespaces" })),
        ),
        keys: optionalSchema(integerSchema()),
        diskBytes: optionalSchema(integerSchema()),
        notWritable: optionalSchema(stringSchema({ description: "Why it rejects writes" })),
        problems: optionalSchema(
          arraySchema(stringSchema({ description: "A background task that is failing" })),
        ),
        leader: optionalSchema(stringSchema({ description: "In a cluster: its leader" })),
        pinnedTo: optionalSchema(stringSchema({ description: "The node that it was moved to" })),
        followers: arraySchema(stringSchema()),
        holders: optionalSchema(
          arraySchema(stringSchema({ description: "A node that is to store the shard" })),
        ),
        behind: optionalSchema(
          arraySchema(stringSchema({ description: "A holder that is down or catching up" })),
        ),
      }),
    ),
  },
  { title: "Shards" },
);
const responses = {
  200: jsonResponseSpec("The change is stored and continues in the background", Shards),
};

const getShards = defineRoute({
  method: "GET",
  path: "/api/v1/shards",
  summary: "The shards: their slots, sizes and leaders",
  responses: {
    200: jsonResponseSpec("`shards` is empty if the server runs as one process", Shards),
  },
  async handle(_request, { caller, shards }) {
    if (caller?.account !== undefined)
      requireAccess(caller.account, serverStatisticsAccessRequest());
    return okResponse(
      (await shards?.status()) ?? { isMoving: false, drainedNodes: [], shards: [] },
    );
  },
});

const addShards = defineRoute({
  method: "POST",
  path: "/api/v1/shards/add",
  summary: "Add shards, or let a drained node lead again",
  body: objectSchema({
    count: optionalSchema(
      integerSchema({ minimum: 1, maximum: SHARDS_MAX, description: "Default: 1" }),
    ),
    node: optionalSchema(node),
  }),
  isBodyOptional: true,
  responses,
  handle({ body: { count, node: name } }, backend) {
    return change(backend, () => {
      if (name === undefined) return { kind: "add shards", count: count ?? 1 };
      return count === undefined ? { kind: "add node", node: name } : oneOf("count", "node");
    });
  },
});

const drainShards = defineRoute({
  method: "POST",
  path: "/api/v1/shards/drain",
  summary: "Move the slots of a shard, or the shards of a node, to the others",
  body: objectSchema({ shard: optionalSchema(shard), node: optionalSchema(node) }),
  responses,
  handle({ body }, backend) {
    return change(backend, () => {
      if ((body.shard === undefined) === (body.node === undefined)) return oneOf("shard", "node");
      if (body.shard !== undefined) return { kind: "drain shard", shard: body.shard };
      return { kind: "drain node", node: body.node ?? "" };
    });
  },
});

const bucketName = stringSchema({ maxLength: 1024 });
const namespaceName = stringSchema({ description: "Default: global", maxLength: 1024 });

const moveShards = defineRoute({
  method: "POST",
  path: "/api/v1/shards/move",
  summary: "Move slots, a namespace, a topic or a bucket to a shard, or a shard to a node",
  body: objectSchema({
    shard,
    slots: optionalSchema(
      stringSchema({ description: "One, or first-last: 0-4095", maxLength: 32 }),
    ),
    node: optionalSchema(node),
    topic: optionalSchema(stringSchema({ maxLength: 1024 })),
    partitions: optionalSchema(
      stringSchema({ description: "Topic only: 0-3. Default: all", maxLength: 32 }),
    ),
    bucket: optionalSchema(bucketName),
    namespace: optionalSchema(namespaceName),
  }),
  responses,
  handle({ body }, backend) {
    return change(backend, () => {
      const { topic, bucket, namespace = "global" } = body;
      const given = [body.slots, topic, bucket, body.node].filter((each) => each !== undefined);
      if (given.length === 0 && body.namespace !== undefined && body.partitions === undefined) {
        return { kind: "move namespace", shard: body.shard, namespace };
      }
      if (given.length !== 1) return oneOf("slots, namespace, topic, bucket", "node");
      if (topic !== undefined) {
        const partitions =
          body.partitions === undefined ? undefined : partitionsOf(body.partitions);
        return { kind: "move topic", shard: body.shard, namespace, topic, partitions };
      }
      if (bucket !== undefined && body.partitions === undefined) {
        return { kind: "move bucket", shard: body.shard, namespace, bucket };
      }
      if (body.partitions !== undefined || body.namespace !== undefined) {
        throw new CronosError("INVALID_ARGUMENT", "Partitions and namespace need a topic");
      }
      if (body.node !== undefined)
        return { kind: "move shard", shard: body.shard, node: body.node };
      return { kind: "move slots", shard: body.shard, slots: rangeOf("Slots", body.slots ?? "") };
    });
  },
});

const divideBucket = defineRoute({
  method: "POST",
  path: "/api/v1/shards/divide",
  summary: "Divide a bucket among all shards by the hash of a key",
  body: objectSchema({
    bucket: bucketName,
    key: optionalSchema(
      stringSchema({ description: "Comma-separated fields. Default: _id", maxLength: 1024 }),
    ),
    namespace: optionalSchema(namespaceName),
  }),
  responses,
  handle({ body: { bucket, key = "_id", namespace = "global" } }, backend) {
    const hashed = hashedKeyPattern(key.split(",").map((field) => field.trim()));
    return change(backend, () => ({ kind: "move bucket", namespace, bucket, key: hashed }));
  },
});

const rebalanceShards = defineRoute({
  method: "POST",
  path: "/api/v1/shards/rebalance",
  summary: "Balance slots across shards, and shards across nodes",
  responses,
  handle: (_request, backend) => change(backend, () => ({ kind: "rebalance" })),
});

const setReplicas = defineRoute({
  method: "POST",
  path: "/api/v1/shards/replicas",
  summary: "Set how many nodes store each shard",
  body: objectSchema({
    count: optionalSchema(integerSchema({ minimum: REPLICAS_MIN, maximum: REPLICAS_MAX })),
    all: optionalSchema(booleanSchema({ description: "Every node stores every shard" })),
  }),
  responses,
  handle({ body: { count, all = false } }, backend) {
    return change(backend, () => {
      if (all === (count !== undefined)) return oneOf("count", "all");
      return { kind: "set replicas", count: count ?? "all" };
    });
  },
});

export const shardRoutes = defineRouteGroup("Operation", {
  getShards,
  addShards,
  drainShards,
  moveShards,
  divideBucket,
  rebalanceShards,
  setReplicas,
});

async function change(
  { caller, shards }: HttpBackend,
  wanted: () => ShardChange,
): Promise<RouteResult> {
  if (caller?.account !== undefined) requireAccess(caller.account, adminAccessRequest("failover"));
  if (shards === undefined) {
    const advice = "start it, and each node of a cluster, with --processes 2 or more";
    throw new CronosError("NOT_FOUND", `The server runs as one process with one shard: ${advice}`);
  }
  await shards.change(wanted());
  return okResponse(await shards.status());
}

function oneOf(one: string, other: string): never {
  throw new CronosError("INVALID_ARGUMENT", `Exactly one of ${one} and ${other} must be given`);
}

function partitionsOf(text: string): number[] {
  const [first, last] = rangeOf("Partitions", text);
  if (first <= last && last < PARTITIONS_MAX) {
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  }
  const expected = `from 0 to ${PARTITIONS_MAX - 1}, the lower one first`;
  throw new CronosError("INVALID_ARGUMENT", `Partitions must be ${expected}: got ${text}`);
}

function rangeOf(what: string, text: string): [number, number] {
  const [, first, last = first] = /^\s*(\d+)(?:\s*-\s*(\d+))?\s*$/.exec(text) ?? [];
  if (first !== undefined) return [Number(first), Number(last)];
  const got = JSON.stringify(text);
  throw new CronosError("INVALID_ARGUMENT", `${what} must be a number, or first-last: got ${got}`);
}
