import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import type { Channel } from "../ports/network.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ShardLeaderNetwork } from "./shard-leader-network.ts";
import { replicaPeerName, ReplicaRoster } from "./roster.ts";

async function leaders() {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const all = new SimulatedNetwork(random);
  const start = async (shard: number, node: string, epoch: number) => {
    const own = () => ({ shard, node, role: "leading", epoch, index: 0 }) as const;
    const peers = all.connect(replicaPeerName(own()), clock);
    const state = { holdsLease: true, heard: [] as string[] };
    const parts = { clock, random, peers, own, holdsLease: () => state.holdsLease };
    const network = new ShardLeaderNetwork({
      ...parts,
      roster: new ReplicaRoster(peers, clock, own),
    });
    const read = (channel: Channel): Channel => {
      const data = (bytes: Buffer): void => void state.heard.push(String(bytes));
      channel.read({ data, closed: () => void state.heard.push("closed") });
      return channel;
    };
    await network.listen("", read);
    await clock.advance(500);
    const dial = async (): Promise<Channel | undefined> => {
      const connecting = network.connect("0").then(read, () => undefined);
      await clock.advance(1_500);
      return connecting;
    };
    return { state, dial };
  };
  return { clock, start, meta: await start(0, "a", 1), other: await start(1, "b", 1) };
}

test("ShardLeaderNetwork delivers nothing to a leader whose lease has expired", async () => {
  const { clock, meta, other } = await leaders();
  const channel = await other.dial();
  meta.state.holdsLease = false;
  for (const text of ["a", "b"]) channel?.write(Buffer.from(text));
  assert.deepEqual([await other.dial(), meta.state.heard], [undefined, []]);
  meta.state.holdsLease = true;
  await clock.advance(100);
  assert.equal(meta.state.heard.join(""), "ab");
});

test("ShardLeaderNetwork ends the channels of a leader that has been replaced", async () => {
  const { start, meta, other } = await leaders();
  assert.ok((await other.dial()) !== undefined);
  const next = await start(1, "c", 2);
  assert.deepEqual([meta.state.heard, other.state.heard], [["closed"], ["closed"]]);
  assert.equal(await other.dial(), undefined);
  assert.ok((await next.dial()) !== undefined);
});
