/** Pages of list responses must stay below 4 MiB, the default message limit of gRPC clients. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { StoredEvent } from "../../src/engine/events/events-api.ts";
import { estimateEventResponseBytes } from "../../src/models/events/topics/page-size.ts";
import { eventToMessage } from "../../src/protocols/grpc/messages/convert-messages.ts";
import { messageCodecByName } from "../../src/protocols/grpc/messages/proto-file.ts";
import type { GrpcCaller } from "../support/grpc-caller.ts";
import { serveDatabase } from "../support/grpc-database.ts";

interface Listing {
  readonly rpc: string;
  readonly items: string;
  readonly limit?: number;
}

/** Returns the item count of each page. The client rejects responses over 4 MiB. */
async function pagesOf(caller: GrpcCaller, { rpc, items, limit = 10_000 }: Listing) {
  const service = rpc === "ListSchedules" ? "ScheduleService" : "EventService";
  const sizes: number[] = [];
  let token = "";
  do {
    const answer = await caller.call(service, rpc, { topic: "t", limit, page_token: token });
    sizes.push((answer[items] as readonly unknown[]).length);
    token = String(answer["next_page_token"]);
  } while (token !== "");
  return sizes;
}

const sum = (numbers: readonly number[]) => numbers.reduce((total, each) => total + each, 0);

test("ListPending and ListDeadLetters end a page before it is too large", async (t) => {
  const { caller, events, clock } = await serveDatabase(t);
  await events.configureTopic("t", { maxAttempts: 1 });
  const payload = Buffer.alloc(50_000);
  const due = clock.now() + 1000;
  const event = { topic: "t", at: due, payload };
  const batch = Array.from({ length: 200 }, (_, k) => ({ ...event, id: `${k}` }));
  const large = { topic: "t", id: "large", at: due + 1, payload: Buffer.alloc(4_190_000) };
  assert.equal((await events.publishBatch([...batch, large])).published, 201);
  const pending = await pagesOf(caller, { rpc: "ListPending", items: "events" });
  assert.deepEqual([sum(pending), pending.at(-1)], [201, 1]);
  assert.ok(pending.length <= 5, `${pending} events a page`);
  const few = await pagesOf(caller, { rpc: "ListPending", items: "events", limit: 10 });
  assert.deepEqual([few.length, few[0]], [21, 10]);
  await clock.advance(2000);
  let given = 0;
  for await (const delivery of events.subscribe({ topic: "t", group: "g" })) {
    await delivery.nack("no");
    if (++given === 201) break;
  }
  const dead = await pagesOf(caller, { rpc: "ListDeadLetters", items: "dead_letters" });
  assert.deepEqual([sum(dead), dead.length], [201, pending.length]);
});

test("ListSchedules is paginated on request", async (t) => {
  const { caller, events } = await serveDatabase(t);
  const schedule = { topic: "t", cron: "* * * * *", payload: Buffer.alloc(50_000) };
  for (let k = 0; k < 100; k++) await events.schedule({ ...schedule, name: `s${k}` });
  const pages = await pagesOf(caller, { rpc: "ListSchedules", items: "schedules" });
  assert.deepEqual([sum(pages), pages.length], [100, 2]);
  const few = await pagesOf(caller, { rpc: "ListSchedules", items: "schedules", limit: 30 });
  assert.deepEqual(few, [30, 30, 30, 10]);
  assert.equal((await events.listSchedules()).length, 100);
  const other = caller.call("ScheduleService", "ListSchedules", { page_token: "x" });
  await assert.rejects(other, /Page token must be/);
});

test("estimateEventResponseBytes() never underestimates the size of an event in a response", () => {
  const { serialize } = messageCodecByName("ListPendingResponse");
  const text = fc.string({ maxLength: 200 });
  const number = fc.nat({ max: 2 ** 48 - 1 });
  const event = fc.record({
    topic: text,
    id: text,
    at: number,
    payload: fc.uint8Array({ maxLength: 20_000 }),
    meta: fc.dictionary(text, text),
    createdAt: number,
    partition: fc.nat({ max: 1023 }),
    offset: number,
  });
  fc.assert(
    fc.property(event, (listed: StoredEvent) => {
      const answer = serialize({ events: [eventToMessage(listed)], next_page_token: "" });
      assert.ok(answer.length <= estimateEventResponseBytes(listed), `${answer.length} bytes`);
    }),
  );
});
