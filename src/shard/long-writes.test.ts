import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG_WRITE_SHUTDOWN_GRACE_MS, LongWriteTracker } from "./long-writes.ts";

test("a long write gets a grace period when the database is closed", async () => {
  let now = 0;
  const writes = new LongWriteTracker({ monotonic: () => now });
  let end = (): void => {};
  const writing = writes.run(() => new Promise<void>((resolve) => (end = resolve)));
  now = 10 * LONG_WRITE_SHUTDOWN_GRACE_MS;
  writes.checkTime();
  const closed = writes.close();
  now += LONG_WRITE_SHUTDOWN_GRACE_MS - 1;
  writes.checkTime();
  now++;
  assert.throws(() => writes.checkTime(), { code: "CLOSED" });
  await assert.rejects(
    writes.run(async () => {}),
    { code: "CLOSED" },
  );
  end();
  await Promise.all([writing, closed]);
});
