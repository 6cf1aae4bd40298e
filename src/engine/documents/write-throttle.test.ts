import assert from "node:assert/strict";
import { test } from "node:test";
import type { Shard } from "../../shard/shard.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { WriteThrottle } from "./write-throttle.ts";

test("a long write waits for durability after every second slice", async () => {
  const waits: string[] = [];
  const wait = (what: string) => async (): Promise<void> => void waits.push(what);
  const longWrites = { checkTime: () => {} };
  const shard = {
    tipDurable: wait("disk"),
    room: wait("room"),
    roomForBulk: () => undefined,
    longWrites,
  } as unknown as Shard;
  const clock = new SimulatedClock();
  clock.soon = (run) => void (waits.push("turn"), setImmediate(run));
  const pace = new WriteThrottle({ shard, clock });
  for (let slice = 0; slice < 3; slice++) await pace.next();
  assert.deepEqual(waits, ["turn", "room", "disk", "turn", "room", "turn", "room"]);
});
