import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import { UserStore } from "../../../engine/auth/user-store.ts";
import { Scheduler } from "../../../ports/scheduler.ts";

test("usersInfo looks up named users, and lists all of them in slices", async (t) => {
  const { engine, connect, close } = await mongoFixture();
  t.after(close);
  const catalog = { isCommand: () => true, isCategory: () => true };
  const names = Array.from({ length: 1100 }, (_, n) => `u${n}`);
  await Promise.all(names.map((name) => engine.users.change(name, ["on"], catalog)));
  const socket = connect();
  const list = async (usersInfo: BsonValue): Promise<unknown[]> => {
    const users = (await socket.ask({ usersInfo }))?.["users"];
    assert.ok(isArray(users));
    return users.map((user) => isDocument(user) && user.get("user"));
  };
  const all = t.mock.getter(UserStore.prototype, "all").mock;
  assert.deepEqual(await list(["u7", "nobody", "u10", "u7"]), ["u10", "u7"]);
  assert.equal(all.callCount(), 0);
  const pauses = t.mock.method(Scheduler.prototype, "join").mock;
  assert.deepEqual(await list(1), ["default", ...names.toSorted()]);
  assert.equal(pauses.callCount(), 1);
  socket.close();
});
