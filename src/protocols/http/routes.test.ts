/**
 * Checks the OpenAPI document against the server: every operation responds, every served route is
 * documented, and every response matches its schema.
 */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import type { FastifyInstance } from "fastify";
import type { ApiKeyInfo } from "../../engine/series/access/series-keys.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { OpenApiValidator } from "../../../test/support/openapi-validator.ts";
import { createLibraryDatabase } from "../../jobs/with-jobs.ts";
import { defineWorkflow } from "../../jobs/workflows/define-workflow.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { HttpDocumentService } from "./documents/http-document-service.ts";
import { createServer } from "./http-server.ts";
import type { HttpBackend } from "./route.ts";
import { routes } from "./routes.ts";
import { createCommandRunner } from "../../../test/support/lone-commands.ts";
import type { ServerControl } from "./server-control.ts";

interface Sample {
  readonly path?: Readonly<Record<string, string>>;
  readonly query?: string;
  readonly body?: object;
  /** The expected status; 200 by default. */
  readonly status?: number;
}

const event = { id: "new", at: 5, payload: "x", meta: { a: "b" } };
const schedule = { cron: "* * * * *", payloadBase64: "AAE=", endAt: "2100-01-01T00:00:00Z" };

/** A valid sample request for each operation. */
const samples: Readonly<Record<string, Sample>> = {
  publishEvent: { body: event, status: 201 },
  publishEvents: { body: { events: [event, { ...event, id: "b" }], allowDuplicate: false } },
  getEvent: { path: { id: "old" } },
  getEventState: { path: { id: "old" } },
  cancelEvent: { path: { id: "old" } },
  rescheduleEvent: { path: { id: "old" }, body: { at: "2100-01-01T00:00:00Z" } },
  cancelEvents: { body: { prefix: "o" } },
  rescheduleEvents: { body: { meta: { a: "b" }, at: 7 } },
  listPendingEvents: { query: "?from=1&to=2100-01-01T00:00:00Z&limit=5&after=x" },
  subscribe: { query: "?group=g&from=3&credits=5&replay=true" },
  acknowledgeDelivery: { path: { deliveryId: "d/1" } },
  rejectDelivery: { path: { deliveryId: "d/1" }, body: { error: "no", delayMs: 5 } },
  postponeDelivery: { path: { deliveryId: "d/1" }, body: { delayMs: 5 } },
  extendDelivery: { path: { deliveryId: "d/1" }, body: { ms: 5 } },
  acknowledgeDeliveries: { body: { deliveryIds: ["d/1"] } },
  reportProgress: { path: { deliveryId: "d/1" }, body: { progress: { percent: 5 } } },
  getEventResult: { path: { id: "old" }, query: "?waitMs=5&knownUpdates=0" },
  setFailurePolicy: { body: { retry: { backoffMs: [1, 2], jitter: 0.5 }, deadLetterTopic: "d" } },
  getBatch: { path: { id: "b" } },
  listBatchChildren: { path: { id: "b" }, query: "?limit=5" },
  listBatches: {},
  startBatch: { body: { id: "b", children: [], join: { topic: "t", payload: 1 } }, status: 201 },
  watchEventOutput: { path: { id: "old" } },
  watchWorkflowOutput: { path: { id: "r" }, query: "?stream=log&after=1" },
  writeOutput: { body: { deliveryId: "d", chunks: [1] } },
  searchWorkflowRuns: { query: "?since=0" },
  listWorkflowSteps: { path: { id: "r" } },
  listWorkflowSignals: { path: { id: "r" } },
  listStoredWorkflowSteps: { path: { id: "r" } },
  claimWorkflowRun: { path: { id: "r" }, body: { deliveryId: "d" } },
  saveWorkflowRun: { path: { id: "r" }, body: { deliveryId: "d", revision: 1, end: {} } },
  forkWorkflowRun: { path: { id: "r" }, body: { id: "f" }, status: 201 },
  listWorkflows: {},
  listWorkflowRuns: { query: "?state=running&limit=5" },
  getWorkflowRun: { path: { id: "r" } },
  startWorkflowRun: { body: { id: "new", input: { a: 1 }, retentionMs: 5 }, status: 201 },
  signalWorkflowRun: { path: { id: "r" }, body: { name: "paid", data: 1 } },
  cancelWorkflowRun: { path: { id: "r" } },
  retryWorkflowRun: { path: { id: "r" } },
  replayEvents: { query: "?partition=0&speed=0.5&count=10" },
  putSchedule: { path: { name: "s" }, body: schedule },
  listSchedules: { query: "?topic=orders" },
  previewSchedule: { query: "?cron=*%20*%20*%20*%20*&count=2&startAt=5" },
  pauseSchedule: { path: { name: "known" } },
  resumeSchedule: { path: { name: "known" } },
  runSchedule: { path: { name: "known" }, status: 201 },
  deleteSchedule: { path: { name: "known" } },
  listDeadLetters: { query: "?group=g" },
  redriveDeadLetters: { body: { ids: ["old"] } },
  purgeDeadLetters: { body: {} },
  listTopics: {},
  getTopic: {},
  configureTopic: { body: { partitions: 4, maxAttempts: 2 } },
  deleteTopic: {},
  listPartitions: {},
  listGroups: {},
  getGroup: {},
  pauseTopic: {},
  resumeTopic: {},
  createGroup: {},
  pauseGroup: {},
  resumeGroup: {},
  limitGroup: { body: { rate: { events: 5, perMs: 1000 }, perKey: { tag: "k", concurrency: 1 } } },
  getTopicGroup: {},
  deleteGroup: {},
  listBlockedKeys: {},
  seekGroup: { body: { partition: 0, position: { time: "2100-01-01T00:00:00Z" } } },
  getTimeline: { query: "?scale=log&bins=5&to=9000" },
  searchEvents: { query: "?state=unfinished&meta.a=b&payloadBytesMax=1" },
  watchTopic: {},
  getRates: {},
  searchDeadLetters: {},
  listDeadLetterErrors: {},
  startTask: { body: { action: "cancel", filter: { topic: "orders" }, limit: 1 }, status: 201 },
  listTasks: {},
  getTask: { path: { id: "1" } },
  pauseTask: { path: { id: "1" } },
  resumeTask: { path: { id: "1" } },
  stopTask: { path: { id: "1" } },
  startJob: { body: { action: "cancel", filter: { topic: "orders" }, limit: 1 }, status: 201 },
  listJobs: {},
  getJob: { path: { id: "1" } },
  pauseJob: { path: { id: "1" } },
  resumeJob: { path: { id: "1" } },
  stopJob: { path: { id: "1" } },
  putWebhook: { body: { url: "https://a.example/hook", concurrency: 2 } },
  deleteWebhook: {},
  listWebhooks: {},
  runCommand: { body: { command: ["PING"] } },
  getHealth: {},
  getLiveness: {},
  getReadiness: {},
  getMetrics: {},
  getStats: {},
  getServer: {},
  listLimits: {},
  putLimits: { path: { kind: "users", name: "default" }, body: { connections: 100 } },
  deleteLimits: { path: { kind: "namespaces", name: "global" } },
  reloadSettings: {},
  getBackup: {},
  getCompaction: {},
  startCompaction: {},
  getCluster: {},
  getClusterBrokers: {},
  transferLeadership: {},
  verifyReplicas: {},
  getShards: {},
  addShards: {},
  drainShards: { body: { shard: 1 } },
  moveShards: { body: { shard: 1, slots: "0-9" } },
  divideBucket: { body: { bucket: "b", key: "a,b" } },
  rebalanceShards: {},
  setReplicas: { body: { count: 3 } },
  getSchedulerStatus: { query: "?partition=0" },
  listBuckets: {},
  getBucket: {},
  configureBucket: { path: { bucket: "c" }, body: { collation: { locale: "de" } } },
  dropBucket: {},
  listIndexes: {},
  createIndex: { body: { key: { a: 1 } }, status: 201 },
  dropIndex: { path: { name: "n_1" } },
  insertDocuments: { body: [{ a: 1 }, { _id: 1 }], status: 201 },
  getDocument: { path: { id: "1" } },
  replaceDocument: { path: { id: "1" }, body: { n: 2 } },
  patchDocument: { path: { id: "1" }, body: { $inc: { n: 1 } } },
  deleteDocument: { path: { id: "1" } },
  findDocuments: { query: "?sort={%22n%22:1}&limit=5&pageSize=1" },
  postFind: { body: { filter: { n: 1 } } },
  countDocuments: { query: "?filter={%22n%22:1}" },
  postCount: {},
  distinctValues: { query: "?field=n" },
  postDistinct: { body: { field: "n" } },
  aggregateDocuments: { query: "?pipeline=[]" },
  postAggregate: { body: { pipeline: [{ $match: {} }] } },
  updateDocuments: { body: { filter: {}, update: { $inc: { n: 1 } } } },
  deleteDocuments: { body: { filter: { n: 1 } } },
  watchDocuments: {},
  listBindings: {},
  putBinding: { path: { name: "b" }, body: { topic: "t", bucket: "b" } },
  deleteBinding: { path: { name: "b" } },
  createSeriesKey: {
    path: { database: "db" },
    body: { name: "k", access: "read", pattern: "^cpu" },
    status: 201,
  },
  listSeriesKeys: { path: { database: "db" } },
  revokeSeriesKey: { path: { database: "db", name: "k" } },
  runRetention: { body: { topic: "orders", maxAgeMs: 0 } },
  listKeys: { query: "?prefix=a&separator=:" },
  getCache: {},
  putCache: { body: { maxBytes: 1_000_000, policy: "allkeys-lru" } },
  listScheduleRuns: {},
  listChanges: {},
  listQueries: {},
  getSession: {},
  createSession: { body: { user: "default", password: "" } },
  deleteSession: {},
  getOpenApi: {},
};

const control: ServerControl = {
  status: async () => ({
    version: "1.0.0",
    node: "n1",
    startedAt: 1,
    uptimeMs: 2,
    addresses: { http: "127.0.0.1:8080" },
    dataDir: "data",
    memory: { residentBytes: 3, heapBytes: 2, totalBytes: 4 },
    eventLoopDelay: { meanMs: 0.5, maxMs: 1 },
    logSync: { p50Ms: 0.5, p99Ms: 2 },
    connections: { http: 1 },
    settings: {},
  }),
  reload: () => ({ changed: [{ setting: "a", from: "1", to: "2" }], needRestart: ["b"] }),
};

const ends: (() => Promise<void>)[] = [];
after(() => Promise.all(ends.map((end) => end())));

async function backend({ hasWorkflows = false } = {}) {
  const events = new FakeEvents();
  await events.publish({ topic: "orders", id: "old", at: 5, payload: new Uint8Array([255]) });
  await events.schedule({ topic: "orders", name: "known", cron: "* * * * *", payload: "x" });
  await events.configureTopic("orders", {});
  const metrics = async () => ({ contentType: "text/plain; version=0.0.4", text: "up 1\n" });
  const clock = new SimulatedClock(1_000);
  const apiKey: ApiKeyInfo = { name: "k", access: "READ", pattern: "^cpu", created: 1 };
  const seriesKeys = { create: async () => "secret", list: () => [apiKey], drop: async () => {} };
  const { engine } = await memoryEngine();
  const documents = new HttpDocumentService({
    engine,
    clock: new RealClock(),
    random: new RealRandom(),
  });
  const place = documents.open();
  const rows = [1, 2].map((id) => encodeObject({ _id: id, n: id }));
  await engine.documents.insert(place.context, { bucket: "b", documents: rows });
  const key = new Map([["n", 1]]);
  await engine.documents.createIndexes(place.context, "b", [{ key }]);
  const notReady = () => undefined;
  const transfer = async () => "n2";
  const verify = async () => ({ rows: 1, differing: ["n2"], notCompared: [], next: "0:ff" });
  const cluster = { transfer, verify };
  const sizes = { rowsCopied: 1, rows: 1, bytesBefore: 2, bytesAfter: 1, bytesFreeable: 0 };
  const compaction = async () => ({ state: "done" as const, ...sizes });
  const backup = async () => Readable.from([Buffer.from("all")]);
  await engine.events.publish({ topic: "orders", id: "new", payload: "xy", meta: { a: "b" } });
  const { monitors, webhooks, users } = engine;
  const answer = { status: 200, text: "", retryAfter: undefined };
  webhooks.start({ refusalOf: () => undefined, post: async () => answer });
  ends.push(() => webhooks.close());
  await monitors.of("global").startTask({ action: "purge", filter: { topic: "orders" } });
  const commands = async () => createCommandRunner(engine);
  const shard = { shard: 0, isUp: true, slots: 1, plannedSlots: 2, topics: 0, followers: ["n2"] };
  const status = async () => ({ isMoving: true, drainedNodes: [], shards: [shard] });
  const shards = { status, change: async () => {} };
  const caches = () => engine.namespaces;
  const parts = { seriesKeys, caches, documents, webhooks, users, limits: engine.limits, shards };
  const library = hasWorkflows ? createLibraryDatabase(engine) : undefined;
  await library?.workflows.start(
    defineWorkflow("w", async () => {}),
    "r",
    undefined,
  );
  const queries = engine.queries.registry;
  const own = {
    ...cluster,
    clock,
    notReady,
    metrics,
    backup,
    compaction,
    monitors,
    commands,
    server: control,
  };
  return { events, encoded: events, stats: events, queries, library, ...parts, ...own };
}

async function serve(parts?: HttpBackend): Promise<FastifyInstance> {
  return createServer({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: parts ?? (await backend()),
    onFault: (fault) => assert.fail(fault),
  });
}

/** This server closes once its first response has begun, which ends a long-lived stream. */
async function closingServer(): Promise<FastifyInstance> {
  const server = await serve();
  server.addHook("onSend", async () => void setImmediate(() => server.close()));
  return server;
}

test("every operation responds as the OpenAPI document says", async () => {
  const parts = await backend();
  const shared = await serve(parts);
  const validator = await OpenApiValidator.of(shared);
  const names = validator.operations.map(({ operation }) => operation.operationId);
  assert.deepEqual(names.toSorted(), Object.keys(samples).toSorted());
  for (const { path, method, operation } of validator.operations) {
    // Each operation gets new data. A new server would compile its validators again.
    Object.assign(parts, await backend({ hasWorkflows: /workflow|batches$/.test(path) }));
    const sample = samples[operation.operationId] ?? {};
    const usual = { topic: "orders", group: "g", bucket: "b", workflow: "w" };
    const values: Record<string, string> = { ...usual, ...sample.path };
    const url = path.replaceAll(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name] ?? ""));
    const isEndless = /^(?:subscribe|watch)/.test(operation.operationId);
    const server = isEndless ? await closingServer() : shared;
    const response = await server.inject({
      method: method.toUpperCase() as "GET",
      url: `${url}${sample.query ?? ""}`,
      ...(sample.body === undefined ? {} : { body: sample.body }),
    });
    const label = `${operation.operationId}: ${response.body}`;
    assert.equal(response.statusCode, sample.status ?? 200, label);
    validator.check(operation, response);
  }
});

test("every operation rejects an invalid request with the documented error", async () => {
  const server = await serve();
  const validator = await OpenApiValidator.of(server);
  for (const { path, method, operation } of validator.operations) {
    const response = await server.inject({
      method: method.toUpperCase() as "GET",
      url: `${path.replace("{kind}", "users").replaceAll(/\{\w+\}/g, "x")}?wrong=1`,
    });
    assert.equal(response.statusCode, 400, operation.operationId);
    validator.check(operation, response);
    assert.match(response.json().error.message, /^Invalid (?:query|body)/);
  }
});

test("every route that is served is in the document", async () => {
  const server = await serve();
  const { operations } = await OpenApiValidator.of(server);
  const documented = operations.map(({ path, method }) => {
    return `${method.toUpperCase()} ${path.replaceAll(/\{(\w+)\}/g, ":$1")}`;
  });
  assert.deepEqual(servedRoutes(server).toSorted(), documented.toSorted());
});

test("the document's references resolve and its operation ids are unique", async () => {
  const { document, operations } = await OpenApiValidator.of(await serve());
  const names = operations.map(({ operation }) => operation.operationId);
  assert.equal(new Set(names).size, names.length);
  for (const [, name = ""] of JSON.stringify(document).matchAll(/#\/components\/schemas\/(\w+)/g)) {
    assert.ok(name in document.components.schemas, name);
  }
});

/** The router's own list of what it serves: it prints a tree, one path segment per level. */
function servedRoutes(server: FastifyInstance): string[] {
  const served: string[] = [];
  const parents: string[] = [];
  for (const line of server.printRoutes({ commonPrefix: false }).split("\n")) {
    const [, indent = "", segment = "", methods = ""] =
      /^(.*?)[├└]── (\S*)(?: \(([A-Z, ]+)\))?$/.exec(line) ?? [];
    if (segment === "") continue;
    const depth = indent.length / 4;
    parents.length = depth;
    parents[depth] = segment;
    if (methods === "") continue;
    for (const method of methods.split(", ")) {
      // HEAD is implied by GET and is not documented separately.
      if (method !== "HEAD") served.push(`${method} ${parents.join("")}`);
    }
  }
  return served;
}
