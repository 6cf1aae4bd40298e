import assert from "node:assert/strict";
import type { Readable } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { serveHttpJobs } from "../../../../test/support/http-jobs.ts";
import type { HttpBackend } from "../route.ts";
import { streamOutput } from "./output-events.ts";

test("streamOutput() reads no further page until the client has read", async () => {
  let number = 0;
  const readOutput = async () => {
    const chunks = [{ number: ++number, attempt: 1, chunk: "x".repeat(100_000) }];
    return { chunks: number < 50 ? chunks : [], isFinished: true };
  };
  const request = { lastEventId: "", waitSignal: () => new AbortController().signal };
  const backend = { events: { readOutput } } as unknown as HttpBackend;
  const body = (await streamOutput({ topic: "t", id: "a" }, request, backend)).body as Readable;
  body.read(0);
  await setImmediate();
  assert.equal(number, 1);
  assert.match((await body.toArray()).join("").slice(-30), /event: end/);
});

test("lost permissions end a stream with an error; a shutdown sends no end", async (t) => {
  const { ask, user, db, origin, listener } = await serveHttpJobs(t);
  const url = (id: string) => `${origin}/api/v1/topics/t/events/${id}/output`;
  for (const id of ["a", "b"]) await ask("POST topics/t/events", { id, payload: 1 });
  assert.equal((await fetch(url("a"), { headers: { "last-event-id": "x" } })).status, 400);
  await user("ann", "+@all ~* &* allnamespaces");
  const denied = await fetch(url("a"), { headers: { authorization: `Basic ${btoa("ann:x")}` } });
  await user("ann", "-@payloads");
  await db.events.cancel({ topic: "t", ids: ["a"] });
  assert.match(await denied.text(), /event: end\ndata: .*PERMISSION_DENIED/);
  const interrupted = await fetch(url("b"));
  await listener.close();
  assert.doesNotMatch(await interrupted.text(), /event: end/);
});
