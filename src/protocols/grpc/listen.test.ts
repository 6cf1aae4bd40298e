import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { service as healthService } from "grpc-health-check";
import { FakeEncodedEvents } from "../../../test/support/fake-encoded-events.ts";
import { nextStreamMessage } from "../../../test/support/grpc-caller.ts";
import { serveFakeEvents } from "../../../test/support/grpc-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { listenGrpc } from "./listen.ts";

test("listenGrpc answers health checks, until it drains", async (t) => {
  const { caller, listener, events } = await serveFakeEvents(t);
  const watch = caller.streamOf(must(healthService["Watch"]));
  watch.on("error", () => undefined);
  watch.write({ service: "" });
  watch.end();
  assert.equal((await nextStreamMessage(watch))["status"], "SERVING");
  const stream = caller.stream("EventService", "Subscribe");
  stream.write({ topic: "t" });
  await until(() => events.encodedSubscriptions.length > 0);
  const draining = nextStreamMessage(watch);
  const ended = once(stream, "error");
  const drained = listener.drain();
  assert.equal((await draining)["status"], "NOT_SERVING");
  const [end] = await ended;
  assert.equal(end.code, status.UNAVAILABLE);
  // The event's consumer is not at fault.
  assert.equal(events.encodedSubscriptions[0]?.released, true);
  watch.cancel();
  caller.close();
  await drained;
});

test("listenGrpc reports the health of its services, and rejects unknown services", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const list = caller.streamOf(must(healthService["List"]));
  list.end({});
  const { statuses } = await nextStreamMessage(list);
  const serving = { status: "SERVING" };
  assert.equal(Object.keys(statuses as object).length, 8);
  assert.deepEqual((statuses as Record<string, object>)["cronos_db.EventService"], serving);
  const check = caller.streamOf(must(healthService["Check"]));
  check.end({ service: "other" });
  const [refusal] = await once(check, "error");
  assert.equal(refusal.code, status.NOT_FOUND);
});

test("listenGrpc refuses an address that cannot be bound", async (t) => {
  const { listener } = await serveFakeEvents(t);
  const events = new FakeEncodedEvents();
  const again = listenGrpc({
    engine: { events, encoded: events },
    address: listener.address,
    clock: new RealClock(),
  });
  await assert.rejects(again, (error) => isCronosError(error, "UNAVAILABLE"));
});

test("a request of too many values is refused before it is decoded", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const cancel = (ids: number): Promise<object> => {
    const message_ids = Array.from({ length: ids }, () => "a");
    return caller.call("EventService", "Cancel", { topic: "t", message_ids });
  };
  const details = "Request must have at most 200000 values";
  await assert.rejects(cancel(300_000), { code: status.INVALID_ARGUMENT, details });
  await cancel(1000);
});
