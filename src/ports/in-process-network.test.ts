import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { must } from "../base/assert.ts";
import { InProcessNetwork } from "./in-process-network.ts";
import type { Channel } from "./network.ts";
import { RealClock } from "./real-clock.ts";

test("InProcessNetwork delivers asynchronously and in order, and notifies both ends once on close", async () => {
  const network = new InProcessNetwork(new RealClock());
  const accepted: Channel[] = [];
  const heard: string[] = [];
  const listening = await network.listen("0", (channel) => void accepted.push(channel));
  const own = await network.connect("0");
  const other = must(accepted[0]);
  own.write(Buffer.from("early"));
  for (const channel of [own, other]) {
    channel.read({ data: (bytes) => heard.push(String(bytes)), closed: () => heard.push("end") });
  }
  own.write(Buffer.from("late"));
  assert.deepEqual([heard.length, own.waitingBytes], [0, 9]);
  await turn();
  for (const channel of [own, other]) channel.close();
  own.write(Buffer.from("lost"));
  await turn();
  assert.deepEqual([heard, own.waitingBytes], [["early", "late", "end", "end"], 0]);
  listening.close();
  await assert.rejects(network.connect("0"), /Nobody listens/);
});
