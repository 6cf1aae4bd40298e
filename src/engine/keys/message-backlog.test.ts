import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { BACKLOG_BYTES_MAX, MessageBacklog } from "./message-backlog.ts";

test("MessageBacklog sends its oldest messages at once when it is full, and the rest in order", async () => {
  const clock = new SimulatedClock();
  const backlog = new MessageBacklog(clock);
  const sent: string[] = [];
  for (const name of "abc") backlog.add(() => sent.push(name), 0.4 * BACKLOG_BYTES_MAX);
  backlog.notify(() => sent.push("d"), 1);
  assert.deepEqual(sent, ["a"]);
  await clock.advance(1);
  backlog.notify(() => sent.push("e"), 1);
  assert.deepEqual(sent, [..."abcde"]);
});
