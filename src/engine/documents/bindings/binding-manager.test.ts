/** Tests bindings of topics to buckets through the engine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  drainCursor,
  documentOf,
  encodeObject,
} from "../../../../test/support/documents-fixture.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { until, untilEqual } from "../../../../test/support/until.ts";
import { CronosError } from "../../../base/errors.ts";
import { bindingRowPrefix } from "../../../models/documents/rows.ts";
import { SlicedPass } from "../../../ports/sliced-pass.ts";
import { InteractiveTransaction } from "../../../shard/interactive.ts";
import { NamespacesService } from "../../keys/namespaces-service.ts";
import { SlicedEntryWriter } from "../sliced-entry-writer.ts";
import type { TopicToBucketBindingSpec } from "./binding-manager.ts";

type Event = Readonly<Record<string, unknown>>;

async function fixture() {
  const { engine } = await memoryEngine();
  const session = engine.openSession();
  await engine.events.configureTopic("t", { maxAttempts: 2, retryBackoffMs: 1, partitions: 1 });
  const bind = async (request: Omit<TopicToBucketBindingSpec, "name" | "bucket">, name = "b") => {
    const info = engine.documentBindings.put(session.context, { name, bucket: "b", ...request });
    await session.settled();
    return info;
  };
  const publish = async (id: string, payload: Event | string, topic = "t") => {
    const text = typeof payload === "string" ? payload : JSON.stringify(payload);
    const event = { topic, id, at: 1, payload: text, meta: { color: "red" } };
    await engine.events.publish(event);
  };
  const found = async (bucket = "b") => {
    return drainCursor(
      await engine.documents.find(session.context, { bucket, sort: documentOf({ _id: 1 }) }),
    );
  };
  /** Waits until the bucket has the given number of documents. */
  const written = (count: number) =>
    until(async () => {
      const documents = await found();
      return documents.length >= count && documents;
    });
  const deadLetters = (count: number) =>
    until(async () => {
      const { items } = await engine.events.listDeadLetters({ topic: "t" });
      return items.length >= count && items;
    });
  return { engine, session, bind, publish, found, written, deadLetters };
}

test("due events are inserted, and a rejected event becomes a dead letter with the reason", async () => {
  const { engine, bind, publish, written, deadLetters } = await fixture();
  await publish("early", { _id: 1 });
  assert.equal((await bind({ topic: "t" })).status, "running");
  await publish("same", { _id: 1 });
  await publish("text", "no json");
  await publish("last", { _id: 2, at: { $date: "2030-01-01T00:00:00Z" } });
  assert.equal((await written(2)).length, 2);
  const errors = new Map((await deadLetters(2)).map(({ id, lastError }) => [id, lastError]));
  assert.match(errors.get("same") ?? "", /^E11000 duplicate key/);
  assert.match(errors.get("text") ?? "", /^Payload of event "text" must be a JSON object/);
  await engine.close();
});

test("the reason of a dead letter does not reveal its payload", async () => {
  const { engine, bind, publish, deadLetters } = await fixture();
  await bind({ topic: "t" });
  const update = documentOf({ $inc: { n: "$$event.payload._id" } });
  await bind({ topic: "t", filter: documentOf({ _id: 1 }), update, isUpsert: true }, "adds");
  const payloads = [{ _id: "SECRET" }, { _id: "SECRET" }, { _id: { $oid: "SECRET" } }];
  for (const [n, payload] of payloads.entries()) await publish(`e${n}`, payload);
  await publish("e3", { _id: { $SECRET: 1 } });
  const errors = (await deadLetters(6)).map(({ lastError }) => lastError);
  await engine.close();
  assert.equal(errors.length, 6);
  assert.doesNotMatch(errors.join(), /SECRET/);
  assert.ok(errors.includes("E11000 duplicate key error: index _id_ has the value already"));
  assert.ok(errors.includes("Document cannot be written: TypeMismatch (code 14)"));
});

test("due events update documents with their values", async () => {
  const { engine, bind, publish, written } = await fixture();
  const filter = documentOf({ _id: "$$event.payload.who" });
  const update = documentOf({
    $inc: { total: "$$event.payload.n" },
    $set: { last: "$$event.id", note: "$$event.payload.note", color: "$$event.meta.color" },
  });
  await bind({ topic: "t", filter, update, isUpsert: true });
  for (let n = 1; n <= 50; n++) await publish(`e${n}`, { who: "ann", n });
  await publish("other", { who: "bob", n: 1, note: "x" });
  assert.deepEqual(await written(2), [
    { _id: "ann", total: 1275, last: "e50", color: "red" },
    { _id: "bob", total: 1, last: "other", note: "x", color: "red" },
  ]);
  await engine.close();
});

test("large events and documents are written in slices, or at once if transactions fail", async (t) => {
  const { engine, bind, publish } = await fixture();
  t.after(() => engine.close());
  const bucket = engine.bucket("b");
  await bucket.createIndex({ a: 1 }, { unique: true });
  await bind({ topic: "t" });
  const update = documentOf({ $set: { a: -1 }, $inc: { n: 1 } });
  await bind({ topic: "u", filter: documentOf({ _id: 1 }), update }, "clears");
  const { mock } = t.mock.method(SlicedEntryWriter.prototype, "writeAfter");
  const a = Array.from({ length: 9_000 }, (_, at) => at);
  await publish("large", { _id: 1, a, pad: "x".repeat(530_000) });
  await untilEqual(() => bucket.count({ a: 7 }), 1);
  await publish("first", {}, "u");
  await untilEqual(() => bucket.count({ a: -1, n: 1 }), 1);
  assert.equal(mock.callCount(), 2);
  t.mock.method(InteractiveTransaction.prototype, "commit", () =>
    Promise.reject(new CronosError("CONFLICT", "Lost")),
  );
  await publish("second", {}, "u");
  await untilEqual(() => bucket.count({ n: 2 }), 1);
});

test("updates that scan many documents do not block other requests", async () => {
  const { engine, session, bind, publish } = await fixture();
  const rows = Array.from({ length: 60_000 }, (_, at) => encodeObject({ _id: at, a: at }));
  await engine.documents.insert(session.context, { bucket: "b", documents: rows });
  const filter = documentOf({ a: "$$event.payload.a" });
  await bind({ topic: "t", filter, update: documentOf({ $inc: { n: 1 } }) });
  for (let n = 0; n < 5; n++) await publish(`e${n}`, { a: 59_999 });
  const counted = async (): Promise<unknown> => {
    const request = { bucket: "b", filter: documentOf({ n: 5 }) };
    return (await drainCursor(await engine.documents.find(session.context, request))).length;
  };
  await untilEqual(counted, 1);
  const { items } = await engine.events.listDeadLetters({ topic: "t" });
  assert.deepEqual(items, []);
  await engine.close();
});

test("a replaced binding continues from its position", async () => {
  const { engine, session, bind, found } = await fixture();
  const count = 3_000;
  await engine.events.configureTopic("t", { ackTimeoutMs: 3_600_000 });
  const events = Array.from({ length: count }, (_, n) => {
    return { topic: "t", id: `e${n}`, at: 1, payload: "{}" };
  });
  await engine.events.publishBatch(events);
  const updates = ["a", "b", "c", "d"].map((name) => documentOf({ $inc: { [name]: 1 } }));
  const filter = documentOf({ _id: 1 });
  const sum = async (): Promise<number> => {
    const [counts = {}] = (await found()) as readonly Readonly<Record<string, number>>[];
    return ["a", "b", "c", "d"].reduce((all, name) => all + (counts[name] ?? 0), 0);
  };
  for (const update of updates) {
    const before = await sum();
    await bind({ topic: "t", filter, update, isUpsert: true });
    await until(async () => (await sum()) > before, { everyTurn: true });
  }
  // This is long before the acknowledgement timeout.
  await until(async () => (await sum()) >= count);
  assert.equal(await sum(), count);
  engine.documentBindings.delete(session.context, "b");
  await engine.close();
});

test("a pattern consumes all matching topics, including new ones", async () => {
  const { engine, session, bind, publish, written, found } = await fixture();
  await publish("1", { _id: 1 }, "in.a");
  await bind({ pattern: "in.*" });
  await publish("2", { _id: 2 }, "in.b");
  await publish("3", { _id: 3 }, "out.b");
  assert.deepEqual(await written(2), [{ _id: 1 }, { _id: 2 }]);
  assert.equal(engine.documentBindings.delete(session.context, "b"), true);
  await session.settled();
  await publish("4", { _id: 4 }, "in.b");
  assert.deepEqual(engine.documentBindings.list(session.context), []);
  // If the binding were still running, it would have received the earlier event by now.
  engine.documentBindings.put(session.context, { name: "later", bucket: "later", topic: "in.b" });
  await session.settled();
  await until(async () => (await found("later")).length === 2);
  assert.equal((await found()).length, 2);
  await engine.close();
});

test("mistakes in a binding are reported when it is created", async () => {
  const { engine, bind } = await fixture();
  const update = documentOf({ $inc: { n: "$$event.payload.n" } });
  const cases: readonly (readonly [Omit<TopicToBucketBindingSpec, "name" | "bucket">, RegExp])[] = [
    [{}, /expected either a topic or a pattern/],
    [{ topic: "t", pattern: "t" }, /expected either a topic or a pattern/],
    [{ topic: "t", filter: new Map() }, /expected an update for the filter/],
    [{ topic: "t", update: documentOf({ $icn: { n: 1 } }) }, /\$icn/],
    [{ topic: "t", update, filter: documentOf({ a: { $gr: 1 } }) }, /\$gr/],
    [{ topic: "t", namespace: "none" }, /none/],
  ];
  for (const [request, expected] of cases) await assert.rejects(() => bind(request), expected);
  await bind({ topic: "t", update });
  const group = "binding:documents:b";
  assert.throws(() => engine.events.subscribe({ topic: "t", group }), /belongs to the/);
  await assert.rejects(engine.events.deleteGroup(group, "t"), /deleting the binding ends it/);
  await engine.close();
});

test("a pattern binds many topics over several turns, and a new topic rechecks no binding", async (t) => {
  const { engine, bind, publish, written } = await fixture();
  t.after(() => engine.close());
  const topics = Array.from({ length: 60 }, (_, n) => `in.${n}`);
  for (const topic of topics) await publish("a", { topic }, topic);
  await bind({ pattern: "in.*" });
  await written(topics.length);
  const rechecks = t.mock.method(engine.documentBindings, "reconcile").mock;
  await publish("a", {}, "other");
  await publish("a", {}, "in.new");
  assert.equal((await written(topics.length + 1)).length, topics.length + 1);
  assert.equal(rechecks.callCount(), 0);
});

test("many bindings are rechecked in slices, and a revoked or deleted one writes nothing meanwhile", async (t) => {
  const { engine, session, bind, publish, written, found } = await fixture();
  t.after(() => engine.close());
  const { documentBindings: bindings } = engine;
  const names = { isCommand: () => true, isCategory: () => true };
  const setAnn = (...rules: string[]) => engine.users.change("ann", rules, names);
  await setAnn("on", "nopass", "~*", "&*", "+@all");
  for (let n = 0; n < 2500; n++)
    bindings.put(session.context, { name: `a${n}`, pattern: "none.*", bucket: "b" });
  await bind({ topic: "t", user: "ann" }, "revoked");
  await bind({ topic: "u" }, "deleted");
  await bind({ topic: "v" }, "kept");
  for (const topic of "tuv") await publish("before", {}, topic);
  await written(3);
  const paths = t.mock.method(NamespacesService.prototype, "pathOf").mock;
  const passes = t.mock.method(SlicedPass.prototype, "request").mock;
  bindings.reconcile();
  assert.ok(paths.callCount() < 2 * 2500, `${paths.callCount()} lookups in one step`);
  await until(() => passes.calls.every((call) => !(call.this as SlicedPass).isRunning));
  // Without further passes, the bindings must notice the changes by themselves.
  passes.mockImplementation(() => {});
  await setAnn("off");
  bindings.delete(session.context, "deleted");
  for (const topic of "tuv") await publish("after", { _id: topic }, topic);
  await written(4);
  await publish("last", { _id: "w" }, "v");
  await until(async () => (await engine.bucket("b").count({ _id: "w" })) === 1);
  assert.equal((await found()).length, 5);
  t.mock.restoreAll();
  await setAnn("on");
  await untilEqual(() => engine.bucket("b").count({ _id: "t" }), 1);
});

test("a new binding starts without a visit of the other bindings", async (t) => {
  const { engine, session, bind, publish, written } = await fixture();
  t.after(() => engine.close());
  for (let n = 0; n < 100; n++)
    engine.documentBindings.put(session.context, { name: `a${n}`, pattern: "none.*", bucket: "b" });
  await bind({ topic: "t" });
  await publish("a", {});
  await written(1);
  const paths = t.mock.method(NamespacesService.prototype, "pathOf").mock;
  const scans = t.mock.method(engine.shardParts.shard.tip, "range").mock;
  await publish("a", {}, "in.old");
  await bind({ topic: "missing" }, "named");
  await bind({ pattern: "in.*" }, "pattern");
  for (const topic of ["missing", "in.new"]) await publish("a", {}, topic);
  await written(4);
  assert.ok(paths.callCount() < 100, `${paths.callCount()} lookups`);
  assert.ok(!scans.calls.some(({ arguments: [start] }) => start === bindingRowPrefix));
});
