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

test("withMessageCache() keeps its messages at a read of the state only while the stream has them", async () => {
  const clock = new SimulatedClock();
  const servers = new SimulatedStream();
  servers.apply(1, 7, Buffer.from("a"));
  servers.apply(2, 7, Buffer.from("b"));
  const connection = servers.connect({ clock, random: new SeededRandom(1), faults: noFaults });
  const stream = withMessageCache(connection);
  const read = async (sequence: number): Promise<string> => {
    await untilSettled(clock, stream.state());
    return String((await untilSettled(clock, stream.get(sequence, "any")))?.data);
  };
  assert.deepEqual([await read(1), await read(2)], ["a", "b"]);
  // Only the newest message is read again, so this change goes unnoticed.
  servers.messages.delete(1);
  assert.equal(await read(1), "a");
  servers.loseAfter(0);
  servers.apply(1, 7, Buffer.from("c"));
  servers.apply(2, 7, Buffer.from("d"));
  assert.deepEqual([await read(1), await read(2)], ["c", "d"]);
});
