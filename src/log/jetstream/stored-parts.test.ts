import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { decodeSplitMessageRef, isSplitMessageRef } from "./split-message-ref.ts";
import { MessagePartStore } from "./stored-parts.ts";

test("MessagePartStore continues after another writer's part, and never stores twice", async () => {
  const clock = new SimulatedClock();
  const stream = new SimulatedStream();
  const connection = stream.connect({ clock, random: new SeededRandom(1), faults: noFaults });
  const publish = connection.publish.bind(connection);
  connection.publish = (sequence, fence, data) => {
    if (sequence === 2) stream.apply(2, 3, Buffer.from("of a deposed writer"));
    return publish(sequence, fence, data);
  };
  const parts = new MessagePartStore(
    { open: async () => connection, exists: async () => true },
    clock,
  );
  const data = Buffer.alloc(2.5 * 2 ** 20, "abcdefg");
  const store = () => untilSettled(clock, parts.store(20, data));

  assert.deepEqual(await store(), { kind: "unknown", cause: { kind: "out of turn" } });
  const reference = await store();
  assert.ok(Buffer.isBuffer(reference) && isSplitMessageRef({ data: reference }));
  assert.deepEqual(decodeSplitMessageRef(reference), [1, 3, 4]);
  connection.isGone = true;
  assert.equal(await store(), reference);
  connection.isGone = false;

  const join = () => untilSettled(clock, parts.join({ sequence: 20, fence: 1, data: reference }));
  await untilSettled(clock, parts.trim(20));
  assert.ok((await join())?.data.equals(data));
  await untilSettled(clock, parts.trim(21));
  assert.equal(stream.messages.size, 0);
  assert.equal(await join(), null);
  reference[9] = 1;
  assert.equal(isSplitMessageRef({ data: reference }), false);
});
