/**
 * A call for each writing row of the table of operations that the library has. Where possible, a
 * second execution would store something else than the first, or return another result.
 */
import type { Dataset, Traits } from "../case.ts";
import {
  documents,
  events,
  group,
  keys,
  LATER,
  manyDocuments,
  manyEvents,
  namespaces,
  newDocuments,
  newEvents,
  newPoints,
  numbers,
  orderedMap,
  padding,
  scheduledEvents,
  series,
  topic,
  yearly,
} from "../datasets.ts";

export interface RowCall extends Traits {
  /** The name of the row. A remark may follow after a blank. */
  readonly name: string;
  readonly dataset: Dataset;
  readonly args: readonly unknown[];
}

function on(dataset: Dataset, calls: Record<string, unknown[]>, traits: Traits = {}): RowCall[] {
  return Object.entries(calls).map(([name, args]) => ({ name, dataset, args, ...traits }));
}

const increment = { $inc: { n: 1 } };
const pending = { topic, prefix: "pending" };
const [event] = newEvents(1);
const manyPoints = numbers(300)
  .map((n) => `load,host=h${n} v=1`)
  .join("\n");
const largeEvents = newEvents(3).map((each) => ({ ...each, payload: Buffer.alloc(1_100_000) }));

const keyCalls = [
  ...on(keys, {
    "keys.set": ["{c}n", padding, { get: true }],
    "keys.delete": ["{a}n", "{b}n", "{c}list"],
    "keys.expire": ["{c}n", 86_400_000],
    "keys.persist": ["{c}expiring"],
    "keys.increment": ["{c}n", 1],
    "keys.hash.set": ["{c}hash", { x: padding, z: padding }],
    "keys.hash.delete": ["{c}hash", "x", "y"],
    "keys.hash.increment": ["{c}hash", "x", 1],
    "keys.list.push": ["{c}list", padding, padding],
    "keys.list.unshift": ["{c}list", padding, padding],
    "keys.list.pop": ["{c}list"],
    "keys.list.shift": ["{c}list"],
    "keys.list.take": ["{c}list"],
    "keys.list.set": ["{c}list", 1, padding],
    "keys.list.trim": ["{c}list", 1, -2],
    "keys.list.remove": ["{c}list", "x", 1],
    "keys.sets.add": ["{c}set", `1${padding}`, `2${padding}`],
    "keys.sets.delete": ["{c}set", "x", "y"],
    "keys.sorted.add": ["{c}sorted", { member: padding, score: 9 }],
    "keys.sorted.addMany": ["{c}sorted", ["x", padding].map((member) => ({ member, score: 9 }))],
    "keys.sorted.increment": ["{c}sorted", "m1", 5],
    "keys.sorted.delete": ["{c}sorted", "m1", "m2"],
    "keys.sorted.deleteByScore": ["{c}sorted", { lt: 2 }],
    "keys.sorted.deleteByRank": ["{c}sorted", 0, 1],
    "keys.sorted.popMin": ["{c}sorted"],
    "keys.sorted.popMax": ["{c}sorted"],
    "keys.sorted.take": ["{c}sorted"],
  }),
  ...on(
    keys,
    {
      "keys.list.wait": ["{c}list"],
      "keys.sorted.wait": ["{c}sorted"],
    },
    { isInvisible: true },
  ),
  ...on(orderedMap, {
    "zmap.set": ["x", padding],
    "zmap.delete": ["x"],
    "zmap.deleteRange": [{ begin: "x", end: "z" }],
    "zmap.mutate": ["x", "ADD", Buffer.of(1)],
    "zmap.i64.set": ["n", 1],
    "zmap.i64.increment": ["n", 1],
    "zmap.f64.set": ["n", 1],
    "zmap.f64.increment": ["n", 1],
    "zmap.d128.set": ["n", 1],
    "zmap.d128.increment": ["n", 1],
  }),
  ...on(namespaces, {
    "namespaces.create": ["new.child"],
    "namespaces.move": ["shop", "new"],
    "namespaces.remove": ["shop"],
    "namespaces.purge": ["removed"],
    "namespaces.setCache": ["shop", { maxBytes: 1_000_000_000, policy: "allkeys-lru" }],
  }),
];

const documentCalls = [
  ...on(documents, {
    "bucket.insert": newDocuments(1),
    "bucket.insertOne": newDocuments(1),
    "bucket.insertMany": [newDocuments(6)],
    "bucket.updateOne": [{ _id: 1 }, increment],
    "bucket.updateOne of the key": [{ _id: 1 }, { $inc: { k: 1 } }],
    "bucket.updateOne with upsert": [{ _id: 9, k: 9 }, increment, { upsert: true }],
    "bucket.replaceOne": [
      { _id: 1, n: 0 },
      { k: 1, n: 5, padding },
    ],
    "bucket.deleteOne": [{ _id: 1 }],
    "bucket.findOneAndUpdate": [{ n: 0 }, increment, { sort: { _id: 1 } }],
    "bucket.findOneAndReplace": [{ n: 0 }, { k: 2, n: 5 }, { sort: { _id: 1 } }],
    "bucket.findOneAndDelete": [{ n: 0 }, { sort: { _id: 1 } }],
    "bucket.createIndex": [{ k: 1, n: 1 }],
    "bucket.dropIndex": [{ n: 1 }],
    "bucket.drop": [],
    "bucket.aggregate with $out": [[{ $out: "other" }]],
  }),
  ...on(
    manyDocuments,
    {
      "bucket.aggregate with $merge": [[{ $merge: { into: "other", whenMatched: "fail" } }]],
      "bucket.updateMany": [{ k: { $mod: [6, 0] } }, increment],
      "bucket.deleteMany": [{ k: { $mod: [6, 0] } }],
    },
    { inParts: "always" },
  ),
];

const eventCalls = [
  ...on(events, {
    "events.publish": [event, { allowDuplicate: true }],
    "events.publish to a new topic": [{ ...event, topic: "other" }],
    "events.configureTopic": [topic, { maxAttempts: 9 }],
    "events.pauseTopic": [topic, true],
    "events.deleteTopic": [topic],
    "events.createGroup": ["other", topic],
    "events.pauseGroup": [group, topic, true],
    "events.limitGroup": [group, topic, { concurrency: 2 }],
    "events.schedule": [yearly],
  }),
  ...on(
    events,
    {
      "events.publishBatch": [newEvents(6), { allowDuplicate: true }],
      "events.publishBatch with retries": [newEvents(6)],
      "events.cancel": [pending],
      "events.cancelEvents": [{ topic, ids: ["pending0", "pending1", "pending2"] }],
      "events.reschedule": [pending, LATER + 1],
      "events.rescheduleEvents": [pending, LATER + 1],
      "events.redriveDeadLetters": [{ topic }],
      "events.purgeDeadLetters": [{ topic }],
      "events.deleteGroup": [group, topic],
      "events.seekGroup": [group, topic, { position: "latest" }],
    },
    { inParts: "if divided" },
  ),
  ...on(
    events,
    {
      "events.runRetention": [{ topic, maxAgeMs: 1 }],
      "events.publishBatch in parts": [largeEvents, { allowDuplicate: true }],
    },
    { inParts: "always" },
  ),
  ...on(
    manyEvents,
    {
      "events.cancelEvents in parts": [{ topic, prefix: "new" }],
      "events.rescheduleEvents in parts": [{ topic, prefix: "new" }, LATER + 1],
    },
    { inParts: "always" },
  ),
  ...on(
    events,
    {
      "events.setFailurePolicy": [topic, { deadLetterTopic: "other" }],
    },
    { isInvisible: true },
  ),
  ...on(scheduledEvents, {
    "events.pauseSchedule": [topic, yearly.name, true],
    "events.runSchedule": [topic, yearly.name],
    "events.deleteSchedule": [topic, yearly.name],
  }),
];

export const rowCalls: readonly RowCall[] = [
  ...keyCalls,
  ...documentCalls,
  ...eventCalls,
  ...on(series, { "series.write": [newPoints] }, { inParts: "with shards" }),
  ...on(series, { "series.write in parts": [manyPoints] }, { inParts: "always" }),
];
