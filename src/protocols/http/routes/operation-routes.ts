/** The routes for operators: health, metrics, statistics, the cluster, retention and backups. */
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { RetentionOptions } from "../../../engine/events/retention-api.ts";
import type { EngineStats } from "../../../engine/common/metrics.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { influxVersion } from "../influx/influx-route.ts";
import { topicNameSchema } from "../event-json.ts";
import {
  standaloneClusterView,
  jsonResponseSpec,
  emptyBrokerReport,
  okResponse,
  throwNotClustered,
  defineRoute,
  defineRouteGroup,
} from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { Schema } from "../schema.ts";
import { BufferReusingResponseBody } from "../buffer-reusing-response-body.ts";

const text = stringSchema().json;
const Ready = objectSchema({ ready: booleanSchema(), reason: optionalSchema(stringSchema()) });

const Health = objectSchema({
  name: stringSchema(),
  message: stringSchema(),
  status: stringSchema(),
  checks: arraySchema(stringSchema()),
  version: stringSchema(),
});
const healthy = {
  name: "influxdb",
  message: "ready for queries and writes",
  status: "pass",
  checks: [],
  version: influxVersion,
};

const getHealth = defineRoute({
  method: "GET",
  path: "/health",
  runsOn: "process",
  summary: "OK once the server has started",
  responses: {
    200: {
      description: "Text that starts with OK; for clients that accept JSON, as in InfluxDB 1.8",
      content: { "text/plain": text, "application/json": Health.json },
    },
  },
  async handle({ accept }) {
    if (accept.includes("application/json")) return okResponse(healthy);
    return { status: 200, body: "OK\n", contentType: "text/plain; charset=utf-8" };
  },
});

/**
 * This route differs from /health only before the listener has started; see
 * server/probe-responder.ts.
 */
const getLiveness = {
  ...getHealth,
  path: "/health/live",
  summary: "200 as long as the process responds, also during a slow start or stop",
};

const getReadiness = defineRoute({
  method: "GET",
  path: "/health/ready",
  runsOn: "node",
  summary: "Whether the server is ready for traffic",
  responses: {
    200: jsonResponseSpec("It is ready", Ready),
    503: jsonResponseSpec(
      "It is not: it is stopping, cannot write, or is joining a cluster",
      Ready,
    ),
  },
  async handle(_request, backend) {
    const reason = backend.notReady();
    if (reason === undefined) return okResponse({ ready: true });
    return { status: 503, body: { ready: false, reason } };
  },
});

const getMetrics = defineRoute({
  method: "GET",
  path: "/metrics",
  runsOn: "node",
  summary: "Metrics as Prometheus text",
  responses: { 200: { description: "Metrics", content: { "text/plain": text } } },
  async handle(_request, backend) {
    const { contentType, text: body } = await backend.metrics();
    return { status: 200, body, contentType };
  },
});

const statsFields = {
  topics: integerSchema(),
  subscriptions: integerSchema(),
  schedules: integerSchema(),
  eventsPending: integerSchema({ description: "Not yet due" }),
  eventsReady: integerSchema({ description: "Due, waiting for a consumer" }),
  eventsInFlight: integerSchema({ description: "Delivered, not acknowledged" }),
  deadLetters: integerSchema(),
  logBytes: integerSchema(),
  logSegments: integerSchema(),
  logFirstIndex: integerSchema(),
  logHeadIndex: integerSchema(),
  memtableBytes: integerSchema(),
  transactionsOpen: integerSchema(),
  transactionAgeMsMax: integerSchema(),
  snapshotAgeMsMax: integerSchema(),
  snapshotPinnedBytes: integerSchema(),
  documentCursors: integerSchema(),
  documentWatches: integerSchema(),
  indexBuilds: integerSchema(),
  storeBytesOnDisk: integerSchema(),
  storeBytesUsed: integerSchema(),
  storeRows: integerSchema(),
  readOnly: integerSchema({
    description: "1 while writes are rejected: all, or those that free no space",
  }),
  clockBehindMs: integerSchema({ description: "Time that the clock is behind the newest record" }),
  seriesStreams: integerSchema({ description: "Open streams of time series" }),
  standingQueryLagMsMax: integerSchema({
    description: "Lag of the slowest continuous query, subscription or stream of series",
  }),
  standingQueriesFailing: integerSchema({
    description: "Continuous queries, subscriptions and bindings whose last run failed",
  }),
} as const satisfies Record<keyof EngineStats, Schema<number>>;

const getStats = defineRoute({
  method: "GET",
  path: "/api/v1/stats",
  summary: "Counts and sizes of the stored data",
  responses: { 200: jsonResponseSpec("Figures", objectSchema(statsFields, { title: "Stats" })) },
  async handle(_request, backend) {
    return okResponse(await backend.stats.stats());
  },
});

const getCluster = defineRoute({
  method: "GET",
  path: "/api/v1/cluster",
  runsOn: "node",
  summary: "The nodes of the cluster: the leader, and the lag of the followers",
  responses: {
    200: jsonResponseSpec(
      "The cluster as this node sees it; `nodes` is empty if the database is in one process",
      objectSchema(
        {
          node: stringSchema({ description: "The node that answers" }),
          leader: optionalSchema(stringSchema({ description: "Absent while there is no leader" })),
          epoch: integerSchema({ description: "Increases with each new leader" }),
          leaseAgeMs: integerSchema({
            description: "Since the leader was seen to renew its lease",
          }),
          differing: optionalSchema(
            arraySchema(stringSchema({ description: "A node whose rows differ" })),
          ),
          nodes: arraySchema(
            objectSchema({
              name: stringSchema(),
              role: stringSchema({
                description: "leading, following, joining, taking over or gone",
              }),
              index: integerSchema({ description: "The newest record that it has" }),
              recordsBehind: integerSchema(),
              lagMs: integerSchema({ description: "How long it has been lagging" }),
              isFull: booleanSchema({
                description: "Its disk is full: it becomes the leader only if all disks are full",
              }),
              addresses: objectSchema({
                grpc: optionalSchema(stringSchema()),
                http: optionalSchema(stringSchema()),
                resp: optionalSchema(stringSchema()),
              }),
            }),
          ),
        },
        { title: "Cluster" },
      ),
    ),
  },
  async handle(_request, backend) {
    return okResponse(backend.cluster?.() ?? standaloneClusterView);
  },
});

const getClusterBrokers = defineRoute({
  method: "GET",
  path: "/api/v1/cluster/brokers",
  runsOn: "node",
  summary: "The NATS servers that keep the log of a cluster, with configuration warnings",
  responses: {
    200: jsonResponseSpec(
      "Each server is asked for this",
      objectSchema(
        {
          servers: arraySchema(
            objectSchema({
              address: stringSchema(),
              version: optionalSchema(
                stringSchema({ description: "Absent if it cannot be reached" }),
              ),
              problem: optionalSchema(stringSchema()),
            }),
          ),
          streams: arraySchema(
            objectSchema({
              stream: stringSchema(),
              copies: integerSchema({ description: "How many are current" }),
              wanted: integerSchema(),
              replicas: arraySchema(
                objectSchema({
                  server: stringSchema(),
                  state: stringSchema({ description: "current, behind or offline" }),
                  lastSequence: optionalSchema(
                    integerSchema({ description: "Absent if it cannot be read" }),
                  ),
                }),
              ),
            }),
          ),
          findings: arraySchema(
            stringSchema({ description: "Each problem, with its effect and remedy" }),
          ),
        },
        { title: "ClusterBrokers" },
      ),
    ),
  },
  async handle(_request, backend) {
    const { servers, streams, findings } = (await backend.brokers?.()) ?? emptyBrokerReport;
    return okResponse({
      servers: servers.map(({ address, says, problem }) => {
        return { address, version: says?.version, problem };
      }),
      streams: streams.map(({ stream, copies, wanted }) => {
        const current = copies.filter(({ state }) => state === "current");
        return { stream, copies: current.length, wanted, replicas: copies };
      }),
      findings: findings.map(({ text: finding }) => finding),
    });
  },
});

const transferLeadership = defineRoute({
  method: "POST",
  path: "/api/v1/cluster/transfer",
  runsOn: "node",
  summary: "Transfer leadership to another node",
  body: objectSchema({
    to: optionalSchema(
      stringSchema({ description: "Default: the follower that is most up to date" }),
    ),
  }),
  isBodyOptional: true,
  responses: { 200: jsonResponseSpec("The new leader", objectSchema({ leader: stringSchema() })) },
  async handle({ body }, backend) {
    if (backend.transfer === undefined) return throwNotClustered();
    return okResponse({ leader: await backend.transfer(body.to) });
  },
});

const verifyReplicas = defineRoute({
  method: "POST",
  path: "/api/v1/cluster/verify",
  runsOn: "node",
  summary: "Compare the rows of all nodes",
  body: objectSchema({
    after: optionalSchema(stringSchema({ description: "`next` of the previous response" })),
  }),
  isBodyOptional: true,
  responses: {
    200: jsonResponseSpec(
      "What was found in about a second; `next` is absent at the end",
      objectSchema({
        rows: integerSchema(),
        differing: arraySchema(stringSchema()),
        notCompared: arraySchema(stringSchema()),
        next: optionalSchema(stringSchema()),
      }),
    ),
  },
  async handle({ body }, backend) {
    return okResponse(await (backend.verify ?? throwNotClustered)(body.after));
  },
});

const getSchedulerStatus = defineRoute({
  method: "GET",
  path: "/api/v1/scheduler",
  operation: eventOperations.schedulerStatus,
  summary: "Waiting events, and the delay of first deliveries since the start",
  query: objectSchema({ partition: optionalSchema(integerSchema({ minimum: 0 })) }),
  responses: {
    200: jsonResponseSpec(
      "The scheduler",
      objectSchema({
        pending: integerSchema({ description: "Not yet due" }),
        ready: integerSchema({ description: "Due, waiting for a consumer" }),
        delayMsAverage: numberSchema(),
        delayMsMax: numberSchema(),
      }),
    ),
  },
  async handle({ query }, { events }) {
    return okResponse(await events.schedulerStatus(query.partition));
  },
});

const runRetention = defineRoute({
  method: "POST",
  path: "/api/v1/retention",
  operation: eventOperations.runRetention,
  summary: "Remove old events now, except those that are not fired or not acknowledged",
  body: objectSchema(
    {
      topic: optionalSchema(topicNameSchema),
      partition: optionalSchema(integerSchema({ minimum: 0 })),
      maxAgeMs: optionalSchema(integerSchema({ minimum: 0 })),
      maxBytes: optionalSchema(integerSchema({ minimum: 0 })),
      minOffset: optionalSchema(
        integerSchema({ description: "Keep events from this offset on", minimum: 0 }),
      ),
    },
    { description: "Fields that are set override the topics' settings" },
  ),
  isBodyOptional: true,
  responses: {
    200: jsonResponseSpec(
      "What was removed, and what could not be",
      objectSchema({
        eventsRemoved: integerSchema(),
        bytesFreed: integerSchema(),
        eventsHeldBack: integerSchema({
          description:
            "Due events that cannot be removed yet: a group has not finished them or an earlier " +
            "event of their partition, or their topic has no group",
        }),
      }),
    ),
  },
  async handle({ body }, { events }) {
    const options: RetentionOptions = body;
    return okResponse(await events.runRetention(options));
  },
});

const shardEnds = /^[1-9]\d?:\d{1,15}:\d{1,10}(?:,[1-9]\d?:\d{1,15}:\d{1,10})*$/;

const getBackup = defineRoute({
  method: "GET",
  path: "/api/v1/backup",
  // A backup reads to the end of the cluster's log, so a follower can spare the leader the work.
  runsOn: "replica",
  summary: "A backup of the whole database in one file, for `cronosdb restore`",
  query: objectSchema({
    since: optionalSchema(
      integerSchema({ description: "Only the log after this record", minimum: 0 }),
    ),
    checksum: optionalSchema(
      integerSchema({ description: "Of that record; needed with it", minimum: 0 }),
    ),
    shards: optionalSchema(
      stringSchema({ description: "The same for each further shard: shard:record:checksum,…" }),
    ),
  }),
  responses: {
    200: {
      description: "The file; without its last block it is incomplete",
      content: { "application/octet-stream": { type: "string", format: "binary" } },
    },
  },
  async handle({ query: { since: index, checksum: chain, shards } }, backend) {
    if (backend.backup === undefined) {
      throw new CronosError("NOT_FOUND", "The database is not stored on disk");
    }
    if ((index === undefined) !== (chain === undefined)) {
      throw invalidFieldError("query.checksum", chain, "a checksum with since, and none without");
    }
    if (shards !== undefined && (index === undefined || !shardEnds.test(shards))) {
      throw invalidFieldError(
        "query.shards",
        shards,
        "shard:record:checksum with commas between, and since",
      );
    }
    const further = (shards?.split(",") ?? []).map((each) => {
      const [shard = 0, last = 0, checksum = 0] = each.split(":").map(Number);
      return { shard, index: last, chain: checksum };
    });
    const isFull = index === undefined || chain === undefined;
    const since = isFull ? undefined : { index, chain, further };
    const body = new BufferReusingResponseBody(await backend.backup(since));
    return { status: 200, body, contentType: "application/octet-stream" };
  },
});

export const healthProbeRoutes = defineRouteGroup("Operation", {
  getHealth,
  getLiveness,
  getReadiness,
});

export const serverAdminRoutes = defineRouteGroup("Operation", {
  getMetrics,
  getStats,
  getCluster,
  getClusterBrokers,
  transferLeadership,
  verifyReplicas,
  getSchedulerStatus,
  runRetention,
  getBackup,
});
