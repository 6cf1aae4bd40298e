import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeClock } from "../../../test/support/node-clock.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { startShardProcessWatchdog } from "./watch-children.ts";

/** Shard 0 answers, shard 1 does not, and shard 2 is still starting. */
function watched() {
  const time = new SimulatedClock();
  const clock = new NodeClock(time);
  const start = time.monotonic();
  const events: string[] = [];
  const note = (text: string): void => void events.push(`${time.monotonic() - start}: ${text}`);
  const children = [0, 1, 2].map((shard) => ({
    isReady: shard < 2,
    unanswered: 0,
    ping(): void {
      if (shard > 0) this.unanswered++;
    },
    kill: () => note(`shard ${shard} is killed`),
  }));
  const tell = (_about: object, text: string): void => note(text);
  const log = { debug: tell, info: tell, warn: tell, error: tell };
  startShardProcessWatchdog(new Map(children.entries()), { clock, log });
  return { time, clock, events };
}

test("an unresponsive process is logged after 5 s, and killed after 30 s", async () => {
  const { time, events } = watched();
  await time.advance(60_000);
  assert.deepEqual(events, [
    "5000: The process of shard 1 has not answered for 5 s",
    "30000: The process of shard 1 has not answered for 30 s, and is being terminated",
    "30000: shard 1 is killed",
  ]);
});

test("a pause of the whole machine does not count", async () => {
  const { time, clock, events } = watched();
  clock.pause();
  await time.advance(60_000);
  clock.resume();
  await time.advance(3_000);
  assert.deepEqual(events, []);
});
