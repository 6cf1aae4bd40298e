/** Checks that event spans and trace contexts are the same embedded and over the network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SpanKind } from "@opentelemetry/api";
import { EngineFixture } from "../support/engine-fixture.ts";
import {
  exampleTraceContext,
  spanErrorType,
  RecordedSpans,
  traceparentOf,
} from "../support/recorded-spans.ts";
import { startInProcessServer } from "../support/in-process-server.ts";
import { connect, CronosError, open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { META_BYTES_MAX } from "../../src/models/events/messages/event-error.ts";

const topic = "orders";
const event = { topic, id: "secret-id", payload: "secret", meta: { user: "secret" } };

/** The server is started first, and so does not trace. */
const databases: Record<string, (t: TestContext) => Promise<Database>> = {
  embedded: () => open(":memory:", { clock: "real" }),
  remote: async (t) => connect((await startInProcessServer(t)).grpc),
};

async function metaOf(db: Database, id: string): Promise<Readonly<Record<string, string>>> {
  return (await db.events.get(topic, id))?.meta ?? assert.fail(`No event ${id}`);
}

for (const [kind, start] of Object.entries(databases)) {
  test(`${kind}: each attempt of a handler continues the trace of the publish`, async (t) => {
    const db = await start(t);
    const spans = new RecordedSpans(t);
    await db.events.configureTopic(topic, { retryBackoffMs: 1 });
    await spans.around("checkout", () => db.events.publish(event));
    const setUp = await spans.around("set-up", () => {
      db.events.work({ topic, onFailure() {} }, async ({ attempt }) => {
        await spans.around("charge", () => {});
        if (attempt === 1) throw new RangeError("secret");
      });
    });
    const second = await spans.ended("process orders", 2);
    await db.close();
    const send = await spans.ended("send orders");
    const handled = spans.children(send).filter((span) => span.kind === SpanKind.CONSUMER);
    assert.deepEqual(handled.map(spanErrorType), ["RangeError", undefined]);
    assert.equal(spans.tree(second), "process orders(charge)");
    assert.equal(second.links[0]?.context.spanId, send.spanContext().spanId);
    assert.equal(second.attributes["messaging.consumer.group.name"], "workers");
    assert.equal(second.attributes["cronosdb.event.attempt"], 2);
    assert.equal(send.kind, SpanKind.PRODUCER);
    assert.equal(spans.tree(setUp), "set-up");
    assert.doesNotMatch(spans.text, /secret/);
  });

  test(`${kind}: events get the trace context unless they have one or it does not fit`, async (t) => {
    const db = await start(t);
    await db.events.publish({ ...event, id: "before" });
    const spans = new RecordedSpans(t);
    const full = { note: "x".repeat(META_BYTES_MAX - 60) };
    const own = { traceparent: exampleTraceContext.traceparent };
    const receipt = await db.events.publishBatch([
      { ...event, id: "first" },
      { ...event, id: "wrong", payload: "" },
      { ...event, id: "full", meta: full },
      { ...event, id: "own", meta: own },
      { ...event, id: "before" },
      { topic, id: "last", payload: "x" },
    ]);
    assert.deepEqual([receipt.published, receipt.duplicates], [4, 1]);
    assert.deepEqual(
      receipt.errors.map(({ index }) => index),
      [1],
    );
    const send = await spans.ended("send orders");
    assert.equal(send.attributes["messaging.batch.message_count"], 6);
    const traceparent = traceparentOf(send);
    assert.deepEqual(
      await Promise.all(["before", "first", "full", "own", "last"].map((id) => metaOf(db, id))),
      [event.meta, { ...event.meta, traceparent }, full, own, { traceparent }],
    );
    await db.close();
  });

  test(`${kind}: an event of a transaction has the active span`, async (t) => {
    const db = await start(t);
    const spans = new RecordedSpans(t);
    const span = await spans.around("a", () => db.transact((tx) => tx.events.publish(event)));
    const traceparent = traceparentOf(span);
    assert.deepEqual(await metaOf(db, event.id), { ...event.meta, traceparent });
    await db.close();
  });
}

test("the trace context survives a kill", async (t) => {
  const spans = new RecordedSpans(t);
  const db = await EngineFixture.start(t);
  await db.publish("a", db.now + 1000);
  await db.kill();
  const worker = db.engine.events.work({ topic: "t" }, () => {});
  await db.advance(1000);
  await worker.close();
  assert.equal(spans.tree(await spans.ended("send t")), "send t(log append, process t)");
});

const publish = "cronos_db.EventService/Publish";

test("a tracing server continues the remote client's trace, including errors", async (t) => {
  const spans = new RecordedSpans(t);
  const server = await startInProcessServer(t);
  await using db = await connect(server.grpc);
  await db.events.publish(event);
  const send = await spans.ended("send orders");
  assert.equal(spans.tree(send), `send orders(${publish}(${publish}(log append(log sync))))`);
  server.log.failNext(new CronosError("IO", "Disk is gone"));
  await assert.rejects(db.events.publish({ ...event, id: "b" }));
  const failed = spans.all.filter(({ name }) => name === publish || name === "send orders");
  // Background work may have hit the failure first.
  const expected = /^INTERNAL IO IO$|^UNAVAILABLE READ_ONLY READ_ONLY$/;
  assert.match(failed.slice(3).map(spanErrorType).join(" "), expected);
});
