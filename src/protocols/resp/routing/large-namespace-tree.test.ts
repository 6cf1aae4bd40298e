import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { TreeCheck } from "../../../engine/keys/tree-check.ts";

for (const shard of [0, 1]) {
  test(`NAMESPACE checks all of a large tree, for a client of shard ${shard}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 2 });
    const { shard: meta, namespaces } = all.engine(0).shardParts;
    const created = meta.execute((tx) => {
      for (let at = 0; at < 300; at++) namespaces.create(tx, `a.n${at}`);
      namespaces.create(tx, "a.secret");
    });
    await all.until(created);
    const [admin, user] = [all.connect(0), all.connect(shard)];
    const reply = async (command: string, client = user) =>
      String(await all.until(client.call(command)));
    await reply("ACL SETUSER u on nopass +@all ~* ns:a ns:b ns:?.n*", admin);
    await reply("AUTH u any");
    const slicedChecks = t.mock.method(TreeCheck.prototype, "prepare");
    for (const command of ["NAMESPACE MOVE a b", "NAMESPACE REMOVE a"]) {
      assert.match(await reply(command), /NOPERM/);
      await reply("MULTI");
      assert.match(await reply(command), /NOPERM/);
      await reply("DISCARD");
      for (const begin of ["BEGIN", "BEGIN EXCLUSIVE"]) {
        assert.equal(await reply(begin), "OK");
        slicedChecks.mock.resetCalls();
        assert.match(await reply(command), /NOPERM/);
        assert.equal(slicedChecks.mock.callCount(), 1);
        assert.equal(await reply("NAMESPACE LIST"), "a,global");
        await reply("ROLLBACK");
      }
      slicedChecks.mock.resetCalls();
      assert.match(await reply(`ACL DRYRUN u ${command}`, admin), /no permissions/);
      assert.equal(slicedChecks.mock.callCount(), 1);
    }
    assert.equal(await reply("ACL DRYRUN u NAMESPACE REMOVE a.n1", admin), "OK");
    assert.equal(await reply("ACL DRYRUN u NAMESPACE LIST", admin), "OK");
    await reply("NAMESPACE REMOVE a", admin);
    assert.match(await reply("NAMESPACE PURGE a"), /NOPERM/);
    await reply("NAMESPACE PURGE a.secret", admin);
    assert.equal(await reply("NAMESPACE PURGE a"), "OK");
  });
}
