import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { withMessageCache } from "./message-cache.ts";

test("withMessageCache() fetches each message once, and never fetches a message that it published", async () => {
  const clock = new SimulatedClock();
  const servers = new SimulatedStream();
  servers.apply(1, 0, Buffer.from("a"));
  const random = new SeededRandom(1);
  const connection = servers.connect({ clock, random, faults: noFaults });
  const stream = withMessageCache(connection);
  assert.equal(await untilSettled(clock, stream.get(2, "any")), null);
  assert.equal(String((await untilSettled(clock, stream.get(1, "any")))?.data), "a");
  await untilSettled(clock, stream.publish(2, 0, Buffer.from("b")));
  const refused = await untilSettled(clock, stream.publish(2, 0, Buffer.from("c")));
  assert.equal(refused.kind, "out of turn");
  connection.isGone = true;
  assert.equal(String((await stream.get(1, "any"))?.data), "a");
  assert.equal(String((await stream.get(2, "any"))?.data), "b");
});
