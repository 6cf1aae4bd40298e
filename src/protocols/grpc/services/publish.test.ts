import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { CronosError } from "../../../base/errors.ts";

function event(id: string, at = 4e12) {
  return { message_id: id, schedule_ts: at, payload: Buffer.from("x"), topic: "t" };
}

test("PublishEach returns the same result for each event as Publish", async (t) => {
  const events = [event("a"), event(""), event("b"), event("a", 5e12)];
  const one = await serveDatabase(t);
  const other = await serveDatabase(t);
  const expected = [];
  for (const each of events) {
    expected.push(await one.caller.call("EventService", "Publish", { event: each }));
  }
  const { results } = await other.caller.call("EventService", "PublishEach", { events });
  assert.deepEqual(results, expected);
  assert.deepEqual(
    expected.map((result) => result["error_code"]),
    ["", "INVALID_ARGUMENT", "", "ALREADY_EXISTS"],
  );
});

test("PublishEach keeps the order of a batch that is stored in parts", async (t) => {
  const { caller } = await serveDatabase(t);
  const events = Array.from({ length: 5_002 }, (_, at) => event(`${at}`, 4e12 + at));
  const { results } = await caller.call("EventService", "PublishEach", { events });
  assert.deepEqual(
    (results as { schedule_ts: number }[]).map((result) => result.schedule_ts),
    events.map((each) => each.schedule_ts),
  );
});

test("PublishEach fails with a status when the whole batch fails", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  events.failure = new CronosError("DISK_FULL", "Disk is full: 0 bytes left");
  await assert.rejects(caller.call("EventService", "PublishEach", { events: [event("a")] }), {
    code: status.RESOURCE_EXHAUSTED,
  });
});
