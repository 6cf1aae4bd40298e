/**
 * Checks the error that every public function gives for invalid arguments: embedded, over the
 * network, and in transactions of both. A function without an entry here fails the test.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../src/base/errors.ts";
import { open } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";

/** Invalid arguments, and the part of the error that names the field, value and expectation. */
type Cases = readonly (readonly [args: readonly unknown[], says: string])[];

const noKey: Cases = [[[], "key undefined: expected text or bytes"]];
const noTopic: Cases = [[[], "topic undefined: expected text"]];
const noPath: Cases = [[[5], "path 5: expected text"]];
const number: Cases = [
  [[5, 5], "key 5: expected text or bytes"],
  [["a", {}], "{}: expected"],
];
const numbers = { get: noKey, set: number, increment: number };
/** The cases of a function that takes no arguments. */
const nothing: Cases = [];

const publish: Cases = [
  [[{ id: "a", topic: "t", at: 1, payload: "x", meta: new Map([["a", "b"]]) }], "meta"],
  [[], "Event must be an object: got undefined"],
  [[{ id: "a", topic: "t", at: "soon", payload: "x" }], "Event at must be an integer"],
  [[{ id: "a", topic: "t", at: 1, payload: Number.NaN }], "a finite number: got NaN"],
  [
    [{ id: "a", topic: "t", at: 1, payload: "x", priorty: 1 }],
    "event.priorty 1: expected one of topic, id, at, in, payload, meta, priority; did you mean",
  ],
  [
    [{ id: "a", topic: "t", at: 1, payload: "x" }, { allowDuplicates: true }],
    "options.allowDuplicates true: expected one of allowDuplicate, replace, maxWaitMs, keepTime;",
  ],
];
const selector: Cases = [
  [["t"], 'selector "t": expected an object with topic, ids, prefix, meta'],
  [[{ topic: "t", id: "a" }], 'selector.id "a": expected one of topic, ids, prefix, meta'],
  [[{ topic: "t", ids: ["a", 5] }], "selector.ids[1] 5: expected text"],
];
const moved: Cases = [...selector, [[{ topic: "t", ids: ["a"] }, "now"], 'at "now": expected a']];
const delivery: Cases = [[[{}], "delivery {}: expected an event of a subscription"]];
const transact: Cases = [[[], "operation undefined: expected a function"]];
const atomic: Cases = [
  [[], "function undefined: expected a function"],
  [[() => [], { exclusive: true }], "options.exclusive true: expected one of tries, retryMs"],
];

const events: Readonly<Record<string, Cases>> = {
  publish,
  publishBatch: [
    [[{}], "events {}: expected a list of events"],
    [[[], { replce: true }], "options.replce true: expected one of"],
  ],
  work: [
    [["t"], 'options "t": expected an object with topic'],
    [[{ topic: "t" }], "handler undefined: expected a function"],
    [[{ topic: "t", group: "" }, () => {}], 'options.group "": expected text of one character'],
    [[{ topic: "t", concurency: 2 }, () => {}], "options.concurency 2: expected one of topic"],
  ],
  subscribe: [
    [[{ topic: "t", from: "begin" }], 'options.from "begin": expected "earliest", "latest" or'],
    [[], "options undefined: expected an object with topic"],
    [[{ topic: "t", concurrency: 1 }], "options.concurrency 1: expected one of"],
  ],
  replay: [[[{ topic: "t", form: 1 }], "options.form 1: expected one of"]],
  cancel: selector,
  cancelEvents: selector,
  reschedule: moved,
  rescheduleEvents: moved,
  eventState: [[["t"], "id undefined: expected text"]],
  listPending: [[[{ topic: "t", max: 5 }], "query.max 5: expected one of topic, limit"]],
  get: [[["t", 5], "id 5: expected text"]],
  schedule: [
    [
      [{ topic: "t", name: "n", cron: "* * * * *", payload: "x", timezone: "UTC" }],
      'schedule.timezone "UTC": expected one of',
    ],
  ],
  listSchedules: [[[5], "topic 5: expected text"]],
  pauseSchedule: [[["t", "n"], "paused undefined: expected true or false"]],
  runSchedule: [[["t"], "name undefined: expected text"]],
  deleteSchedule: [[["t"], "name undefined: expected text"]],
  previewSchedule: [[[{ cron: "* * * * *" }, { limit: 5 }], "options.limit 5: expected one of"]],
  result: [[["t"], "id undefined: expected text"]],
  reportProgress: [[[5], "5: expected"]],
  startRun: [[[{ in: -1 }], "request.in -1: expected"]],
  signalRun: [[[{ name: "" }], 'request.name "": expected']],
  cancelRun: [[[{ undo: 1 }], "request.undo 1: expected"]],
  retryRun: [[[{ force: 1 }], "request.force 1: expected"]],
  forkRun: [[[{ newId: 5 }], "request.newId 5: expected"]],
  deployWorkflow: [[[{ version: 0.5 }], "request.version 0.5: expected"]],
  importRun: [[[{ createdAt: 0.5 }], "request.createdAt 0.5: expected"]],
  claimRun: [[[{ version: -1 }], "request.version -1: expected"]],
  saveRun: [[[{ waits: "a" }], 'request.waits "a": expected']],
  writeOutput: [[[{ chunks: "a" }], 'request.chunks "a": expected']],
  getRun: [[[{ topic: "t" }], 'request.topic "t": expected']],
  getRunStatus: [[[{ topic: "t" }], 'request.topic "t": expected']],
  listRunSteps: [[[{ limit: 0 }], "request.limit 0: expected"]],
  listRunSignals: [[[{ after: 5 }], "request.after 5: expected"]],
  listRuns: [[[{ state: "done" }], 'request.state "done": expected']],
  countRuns: [[[{ topic: "workflow." }], 'request.topic "workflow.": expected']],
  readOutput: [[[{ after: -1 }], "request.after -1: expected"]],
  setFailurePolicy: [[["t", { retries: 1 }], "retries 1: expected one of retry, deadLetterTopic"]],
  getBatch: [[[5], "id 5: expected text"]],
  listBatches: [[[{ max: 5 }], "query.max 5: expected one of"]],
  listBatchChildren: [[[{ id: "a", max: 5 }], "query.max 5: expected one of"]],
  listBlockedKeys: [[[{ topic: "t", group: 7 }], "query.group 7"]],
  listDeadLetters: [[[{ topic: "t", gruop: "g" }], 'query.gruop "g": expected one of']],
  redriveDeadLetters: [[[{ topic: "t", id: "a" }], 'selector.id "a": expected one of']],
  purgeDeadLetters: [[[{}], "selector.topic undefined: expected text"]],
  configureTopic: [[["t", { retention: 5 }], "settings.retention 5: expected one of partitions"]],
  pauseTopic: [[["t"], "paused undefined: expected true or false"]],
  listTopics: nothing,
  deleteTopic: noTopic,
  createGroup: [[["g"], "topic undefined: expected text"]],
  getGroup: [[[], "group undefined: expected text"]],
  listGroups: [[[5], "topic 5: expected text"]],
  deleteGroup: [[["g"], "topic undefined: expected text"]],
  pauseGroup: [[["g", "t"], "paused undefined: expected true or false"]],
  limitGroup: [
    [["g", "t", { concurency: 1 }], "limits.concurency 1: expected one of concurrency, rate"],
    [["g", "t", { rate: { events: 1, per: 1 } }], "limits.rate.per 1: expected one of events"],
  ],
  seekGroup: [
    [["g", "t", { offset: 5 }], "to.offset 5: expected one of partition, position"],
    [["g", "t", {}], 'to.position undefined: expected "earliest", "latest", { offset }'],
  ],
  listPartitions: [[[5], "topic 5: expected text"]],
  schedulerStatus: [[["1"], 'partition "1": expected an integer']],
  runRetention: [
    [[{ maxAge: 5 }], "options.maxAge 5: expected one of topic, partition"],
    [[{ maxAgeMs: -1 }], "options.maxAgeMs -1: expected a number other than NaN, 0 or more"],
    [[{ maxAgeMs: -Infinity }], "0 or more"],
    [[{ maxBytes: -1 }], "0 or more"],
    [[{ minOffset: -1 }], "0 or more"],
    [[{ maxAgeMs: Number.NaN }], "options.maxAgeMs NaN: expected a number other than NaN"],
    [[{ maxBytes: Number.NaN }], "options.maxBytes NaN: expected a number other than NaN"],
    [[{ minOffset: Number.NaN }], "options.minOffset NaN: expected a number other than NaN"],
  ],
};

const keys = {
  get: noKey,
  set: [
    [["a", undefined], "value undefined: expected text, bytes or a number"],
    [["a", Number.NaN], "value NaN: expected text, bytes or a number"],
    [["a", {}], "value {}: expected text, bytes or a number"],
    [["a", "x", { EX: 60 }], "options.EX 60: expected one of ex, px, keepTtl, nx, xx, get; did"],
    [["a", "x", { ex: "60" }], 'options.ex "60": expected a number'],
    [["a", "x", new Date(0)], "expected an object with ex"],
    [["a", "x", 60], "options 60: expected an object with ex"],
  ],
  delete: [[["a", ["b"]], 'keys[1] ["b"]: expected text or bytes']],
  exists: [[[5], "keys[0] 5: expected text or bytes"]],
  expire: [[["a", "60"], 'ms "60": expected a number']],
  ttl: noKey,
  persist: noKey,
  increment: [[["a", 0.5], "by 0.5: expected an integer of 64 bits"]],
  type: noKey,
  scan: [[[{ pattern: "a*" }], 'options.pattern "a*": expected one of match, type, after']],
  hash: {
    get: [[["a"], "field undefined: expected text or bytes"]],
    set: [
      [["a", null], "fields null: expected an object"],
      [["a", Promise.resolve({ b: 1 })], "expected an object"],
      [["a", { b: undefined }], "fields.b undefined: expected text, bytes or a number"],
    ],
    delete: [[["a", 5], "fields[0] 5: expected text or bytes"]],
    getAll: noKey,
    increment: [[["a", "b", 2n ** 63n], "by 9223372036854775808n: expected an integer of 64"]],
  },
  list: {
    push: [[["a", ["b"]], 'values[0] ["b"]: expected text, bytes or a number']],
    unshift: noKey,
    pop: noKey,
    shift: noKey,
    take: [[["a", { waitMs: Number.NaN }], "options.waitMs NaN: expected a number, 0 or more"]],
    wait: [[["a", 5], "options 5: expected an object with waitMs, signal"]],
    length: noKey,
    at: [[["a", 0.5], "index 0.5: expected an integer"]],
    set: [[["a", 0], "value undefined: expected text, bytes or a number"]],
    range: [[["a", "0"], 'start "0": expected an integer']],
    trim: [[["a", 5], "stop undefined: expected an integer"]],
    remove: noKey,
  },
  sets: {
    add: [[["a", null], "members[0] null: expected text, bytes or a number"]],
    delete: noKey,
    has: noKey,
    size: noKey,
    members: [[["a", { limit: -1 }], "options.limit -1: expected an integer of 32 bits, 0 or"]],
  },
  sorted: {
    add: [[["a", { member: "b", score: Number.NaN }], "entry.score NaN: expected a number other"]],
    addMany: [[["a", [{ member: "b" }]], "entries[0].score undefined: expected a number"]],
    increment: [[["a", "b", 1n], "by 1n: expected a number"]],
    score: noKey,
    rank: noKey,
    size: noKey,
    count: noKey,
    range: [[["a", { min: 1 }], "options.min 1: expected one of gt, gte, lt, lte"]],
    delete: noKey,
    deleteByScore: [
      [["a"], "bounds undefined: expected an object with gt"],
      [["a", {}], "bounds {}: expected an object with gt"],
      [["a", { gte: 0, lt: undefined }], "bounds.lt undefined: expected a number"],
    ],
    deleteByRank: noKey,
    popMin: noKey,
    popMax: noKey,
    take: noKey,
    wait: noKey,
  },
} satisfies Table;

const zmap = {
  get: noKey,
  set: [[["a", null], "value null: expected text, bytes or a number"]],
  delete: noKey,
  deleteRange: [
    [[{ start: "a" }], 'bounds.start "a": expected one of begin, end'],
    [[Promise.resolve({ begin: "a" })], "expected an object with begin, end"],
  ],
  range: [[[], "range undefined: expected an object with begin, end, limit, reverse"]],
  key: [[["a", "next"], 'selector "next": expected one of first_greater_than']],
  mutate: [[["a", "ADD", 5], "param 5: expected text or bytes"]],
  i64: numbers,
  f64: numbers,
  d128: numbers,
} satisfies Table;
const watch: Cases = [[["a", { abort: 1 }], "options.abort 1: expected only signal"]];

const noFilter: Cases = [[[], "filter undefined: expected an object"]];
const change: Cases = [
  [[{}], "update undefined: expected an object with operators, or a list"],
  [[{}, { $set: {} }, { upsrt: true }], "options.upsrt true: expected one of"],
];
const replacement: Cases = [
  [[{}, []], "document []: expected an object"],
  [[{}, {}, { upsert: "yes" }], 'options.upsert "yes": expected true or false'],
];
const found: Cases = [
  [["a"], 'filter "a": expected an object'],
  [[{}, { order: 1 }], "options.order 1: expected one of"],
];
const bucket = {
  insert: [[[[]], "document []: expected an object"]],
  insertOne: [[[[]], "document []: expected an object"]],
  insertMany: [[[{}], "documents {}: expected a list of objects"]],
  findOne: found,
  count: found,
  countDocuments: found,
  distinct: [[[], "field undefined: expected text"]],
  searchVectors: [
    [["e", "1"], 'vector "1": expected a list of numbers, or a Float32Array'],
    [["e", [1], { minScore: Number.NaN }], "options.minScore NaN: expected a number other"],
  ],
  updateOne: change,
  updateMany: change,
  replaceOne: replacement,
  deleteOne: noFilter,
  deleteMany: noFilter,
  findOneAndUpdate: [[[{}, {}, { returnDocument: "new" }], '"new": expected one of before, after']],
  findOneAndReplace: replacement,
  findOneAndDelete: noFilter,
  createIndex: [
    [["a"], 'key "a": expected an object'],
    [[{ a: "2d" }, { min: Number.NaN }], "options.min NaN: expected a number other than NaN"],
    [[{ a: 1 }, { uniqe: true }], "options.uniqe true: expected one of name, unique"],
  ],
  listIndexes: nothing,
  dropIndex: [[[5], "index 5: expected the name of an index, or its key"]],
  drop: nothing,
  find: found,
  aggregate: [[[{}], "pipeline {}: expected a list of objects"]],
} satisfies Table;
const watched: Table = {
  ...bucket,
  watch: [[[{ token: "a" }], 'options.token "a": expected only after']],
};
const bucketName: Cases = [[[""], 'name "": expected text of one character or more']];

const point = { measurement: "m", fields: { v: 1 } };
const write: Cases = [
  [[5], "input 5: expected a list of points, or text or bytes of the line protocol"],
  [[[{ measurement: "m" }]], "input[0].fields undefined: expected an object"],
  [
    [[point, { ...point, timestamp: 5 }]],
    "input[1].timestamp 5: expected one of measurement, tags, fields, time",
  ],
  [[[{ ...point, tags: "abc" }]], 'input[0].tags "abc": expected an object'],
  [[[{ ...point, tags: ["a"] }]], 'input[0].tags ["a"]: expected an object'],
  [[[{ ...point, tags: new Map([["a", "b"]]) }]], "expected an object"],
  [[[{ ...point, fields: [1] }]], "input[0].fields [1]: expected an object"],
  [[[null]], "input[0] null: expected an object with measurement"],
  [["m v=1", { database: "x" }], 'options.database "x": expected one of policy, precision'],
];
const query: Cases = [
  [[5], "text 5: expected text"],
  [["SELECT 1", { parms: {} }], "options.parms {}: expected one of params"],
];

interface Table {
  readonly [name: string]: Cases | Table;
}

/** The clock's arguments are covered by its own tests. */
const clock: Table = new Proxy({}, { get: () => nothing });

const noJob: Cases = [[["mail"], 'job "mail": expected']];
const noWorkflow: Cases = [[["trial"], 'workflow "trial": expected']];
const noRun: Cases = [[["trial", 5, "paid"], "Run id 5: expected"]];
const noId: Cases = [[[5], "id 5: expected"]];
const jobWrites = { add: noJob, batch: noId };
const workflowWrites = { start: noWorkflow, signal: noRun, cancel: noRun };
const jobs = { ...jobWrites, batchState: noId, handle: noJob, work: noJob, workMany: noJob };
const workflows = {
  ...workflowWrites,
  retry: noRun,
  fork: noRun,
  handle: noRun,
  get: noRun,
  work: noWorkflow,
  list: [[["trial", { state: "done" }], 'query.state "done": expected one of running']],
} satisfies Table;

const database: Table = {
  clock,
  jobs,
  workflows,
  events,
  keys,
  namespaces: {
    create: noPath,
    exists: noPath,
    list: noPath,
    remove: noPath,
    purge: noPath,
    getCache: noPath,
    setCache: [
      ...noPath,
      [["a", { maxBytes: -1 }], "settings.maxBytes -1: expected a whole number of bytes"],
    ],
    move: [[["a"], "to undefined: expected text"]],
  },
  namespace: [[[5], "name 5: expected the name of a namespace"]],
  bucket: bucketName,
  zmap: [[[5], "namespace 5: expected the name of a namespace"]],
  series: [[[], "database undefined: expected text"]],
  transact,
  atomic,
  compact: [[[{ onProgress: 5 }], "options.onProgress 5: expected a function"]],
  close: nothing,
};
const series: Table = {
  write,
  query,
  rows: query,
  stream: query,
  promql: [
    [["up", { time: "now" }], 'options.time "now": expected a Date, or a whole number of Unix ms'],
  ],
  promqlRange: [
    [["up", { start: 0, end: 1, stepMs: 0 }], "options.stepMs 0: expected an integer, 1 or more"],
  ],
  createDatabase: nothing,
  keys: {
    create: [[[{ nam: "a" }], 'key.nam "a": expected one of name, access, pattern']],
    list: nothing,
    revoke: [[[], "name undefined: expected text"]],
  },
  rules: {
    set: [
      [
        [{ name: "a", query: "up", topic: "t", for: 5 }],
        'rule.for 5: expected a duration such as "30s"',
      ],
    ],
    load: [[["a"], "yaml undefined: expected text"]],
    remove: [[[], "name undefined: expected text"]],
    list: nothing,
    alerts: nothing,
  },
};
const inTransactions = {
  publish,
  cancel: selector,
  reschedule: moved,
  ack: delivery,
  nack: delivery,
  postpone: delivery,
  changeRun: [[[{ operation: "getRun" }], 'command.operation "getRun": expected one of']],
  startBatch: [[[5], "batch 5: expected an object with id"]],
} satisfies Table;

const inNamespace: Cases = [
  [[""], 'namespace "": expected the name of a namespace'],
  [[5], "namespace 5: expected the name of a namespace"],
];
const inBoth = {
  jobs: jobWrites,
  workflows: workflowWrites,
  series: [[[5], "database 5: expected text"]],
  namespace: inNamespace,
  jobsIn: inNamespace,
  workflowsIn: inNamespace,
  eventsIn: inNamespace,
  keys: inNamespace,
  zmap: inNamespace,
  bucket: [...bucketName, [["a", 5], "namespace 5: expected the name of a namespace"]],
} satisfies Table;
const remoteScope: Table = { ...inBoth, events: inTransactions };
const scope: Table = {
  ...inBoth,
  events: { ...inTransactions, cancelEvents: selector, rescheduleEvents: moved },
};

/** One call with invalid arguments. */
interface WrongCall {
  readonly what: string;
  readonly call: () => unknown;
  readonly says: string;
}

/** Collects the invalid calls for each function of an object and of its nested objects. */
function* wrongCalls(api: object, table: Table, path: string): Generator<WrongCall> {
  for (const name in api) {
    const member: unknown = Reflect.get(api, name);
    const place = `${path}.${name}`;
    if (typeof member !== "object" && typeof member !== "function") continue;
    const row = table[name];
    assert.ok(row !== undefined && member !== null, `${place}() needs a row in this test`);
    if (!isCases(row)) yield* wrongCalls(member, row, place);
    else {
      assert.ok(typeof member === "function", place);
      for (const [args, says] of row) {
        const what = `${place}(${args.map(String).join(", ")})`;
        yield { what, says, call: () => Reflect.apply(member, undefined, args) };
      }
    }
  }
}

async function checkAll(api: object, table: Table, path: string): Promise<void> {
  for (const wrong of wrongCalls(api, table, path)) {
    let thrown: unknown;
    try {
      await wrong.call();
    } catch (error) {
      thrown = error;
    }
    checkRefusal(wrong, thrown);
  }
}

/** Checks the errors of synchronous functions. */
function checkAllAtOnce(api: object, table: Table, path: string): void {
  for (const wrong of wrongCalls(api, table, path)) {
    let thrown: unknown;
    try {
      wrong.call();
    } catch (error) {
      thrown = error;
    }
    checkRefusal(wrong, thrown);
  }
}

function checkRefusal({ what, says }: WrongCall, thrown: unknown): void {
  assert.ok(isCronosError(thrown, "INVALID_ARGUMENT"), `${what} throws ${String(thrown)}`);
  assert.ok(thrown.message.includes(says), `${what} says: ${thrown.message}`);
}

function isCases(row: Cases | Table): row is Cases {
  return Array.isArray(row);
}

test("the database from open() rejects invalid arguments with a clear message", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await checkAll(db, database, "db");
  await db.namespaces.create("shop");
  const shop = db.namespace("shop");
  const data = {
    events,
    jobs,
    workflows,
    transact,
    atomic,
    keys,
    zmap: { ...zmap, watch },
    bucket: bucketName,
  };
  await checkAll(shop, data, "namespace()");
  await checkAll(db.zmap(), { ...zmap, watch }, "zmap()");
  await checkAll(db.bucket("b"), watched, "bucket()");
  await checkAll(db.series("x"), series, "series()");
});

test("the transaction from transact() rejects invalid arguments with a clear message", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await db.transact((tx) => {
    checkAllAtOnce(tx, scope, "tx");
    checkAllAtOnce(tx.keys(), keys, "tx.keys()");
    checkAllAtOnce(tx.zmap(), zmap, "tx.zmap()");
    checkAllAtOnce(tx.bucket("b"), bucket, "tx.bucket()");
    checkAllAtOnce(tx.series("x"), { write }, "tx.series()");
  });
});

test("the database from connect() rejects the same arguments with the same messages", async (t) => {
  const { remote } = await serveDatabase(t);
  await checkAll(remote, database, "remote");
  await checkAll(remote.zmap(), { ...zmap, watch }, "zmap()");
  await checkAll(remote.bucket("b"), watched, "bucket()");
  await checkAll(remote.series("x"), series, "series()");
  await remote.transact(async (tx) => {
    await checkAll(tx, remoteScope, "tx");
    await checkAll(tx.keys(), keys, "tx.keys()");
    await checkAll(tx.zmap(), zmap, "tx.zmap()");
    await checkAll(tx.bucket("b"), bucket, "tx.bucket()");
  });
  // An invalid call fails the transaction even if it is not awaited.
  await assert.rejects(
    remote.transact(async (tx) => void tx.keys().set("a", Number.NaN)),
    /keys\(\).set\(\) value NaN/,
  );
  await assert.rejects(
    remote.transact(async () => {}, { retries: 5 } as object),
    /Invalid transact\(\) options.retries 5: expected one of tries, exclusive, retryMs; did/,
  );
});

test("values that stand for no tags are accepted, and a field keeps the sign of zero", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await db.series("x").createDatabase();
  const points = [false, "", [], new Map()].map((tags, time) => ({
    measurement: "m",
    tags,
    fields: { v: -0 },
    time,
  }));
  await Reflect.apply(db.series("x").write, undefined, [points]);
  const [result] = await db.series("x").query("SELECT v FROM m");
  assert.deepEqual(
    result?.rows.map(({ v }) => v),
    [-0, -0, -0, -0],
  );
});

test("an asynchronous transaction refuses meta that is not an object", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const event = { topic: "t", id: "a", at: 1, payload: "x", meta: "abc" };
  const published = db.transact(async (tx) => Reflect.apply(tx.events.publish, undefined, [event]));
  await assert.rejects(published, /meta/);
});

test("limits of 0 in runRetention() have their effect over the network", async (t) => {
  const { remote } = await serveDatabase(t);
  for (const limit of [{ maxAgeMs: 0 }, { maxBytes: 0 }]) {
    const topic = Object.keys(limit).join();
    await remote.events.publish({ topic, id: "a", at: 1, payload: "x" });
    const worker = await remote.events.work({ topic, storeResults: true }, () => {});
    await remote.events.result(topic, "a", { waitMs: Infinity });
    await worker.close();
    const kept = await remote.events.runRetention({ topic, maxBytes: 1, minOffset: 0 });
    assert.equal(kept.eventsRemoved, 0);
    assert.equal((await remote.events.runRetention({ topic, ...limit })).eventsRemoved, 1);
  }
});
