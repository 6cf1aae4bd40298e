import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { GroupCommit } from "../../shard/group-commit.ts";

test("a routed read stays between the writes of its key that wait for storage", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const [key, other] = [all.keyOn(1), all.keyOn(1, "other")];
  let release!: () => void;
  const room = new Promise<void>((resolve) => (release = resolve));
  const { mock } = t.mock.method(GroupCommit.prototype, "backpressure", () => room);
  const [keys, zmap] = [all.shards(0).keysOf("global"), all.shards(1).zmapOf("global")];
  const calls = ["1", "2"].flatMap((value) => [
    keys.set(key, value).then(() => undefined),
    keys.get(key),
    zmap.set("entry", value).then(() => undefined),
    zmap.get("entry"),
  ]);
  assert.equal(await all.isPending(keys.get(other)), false);
  mock.restore();
  release();
  const read = (await all.until(Promise.all(calls))).filter((value) => value !== undefined);
  assert.deepEqual(read.map(String), ["1", "1", "2", "2"]);
});
