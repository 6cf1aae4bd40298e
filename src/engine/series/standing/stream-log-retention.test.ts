import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { STREAM_RESUME_PERIOD_MS, StreamLogRetention } from "./stream-log-retention.ts";

test("StreamLogRetention retains the recent log for streams, also after they disconnect", async () => {
  const clock = new SimulatedClock();
  let first = (): LogIndex => logIndex(1);
  const shard = {
    durableIndex: logIndex(10),
    holdLog: (from: () => LogIndex) => {
      first = from;
      return () => {};
    },
  };
  const hold = new StreamLogRetention(shard, clock);
  assert.equal(first(), 11, "without streams nothing is held");
  hold.begin();
  shard.durableIndex = logIndex(20);
  assert.equal(first(), 11, "what was written since the stream began");
  await clock.advance(STREAM_RESUME_PERIOD_MS);
  shard.durableIndex = logIndex(30);
  assert.equal(first(), 21);
  hold.end();
  await clock.advance(STREAM_RESUME_PERIOD_MS - 1);
  assert.equal(first(), 21);
  await clock.advance(1);
  assert.equal(first(), 31, "nobody comes back any more");
});
