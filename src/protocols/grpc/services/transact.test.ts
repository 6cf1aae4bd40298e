import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { Scheduler } from "../../../ports/scheduler.ts";

const names = { isCommand: () => true, isCategory: () => true };

test("Transact applies the ACL rules of the equivalent commands", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await database.users.change("default", ["resetkeys", "~a*"], names);
  await database.users.change("default", ["resetnamespaces", "ns:global"], names);
  const denied = { code: "PERMISSION_DENIED" };
  await remote.transact((tx) => tx.keys().set("a", "1"));
  await assert.rejects(
    remote.transact((tx) => tx.keys().set("b", "1")),
    denied,
  );
  await assert.rejects(
    remote.transact((tx) => tx.zmap().get("b")),
    denied,
  );
  await assert.rejects(
    remote.transact((tx) => tx.keys("shop").get("a")),
    denied,
  );
});

test("Transact continues after a failed operation", async (t) => {
  const { remote } = await serveDatabase(t);
  await remote.transact(async (tx) => {
    await tx.keys().set("a", "text");
    await assert.rejects(tx.keys().increment("a"), { code: "INVALID_ARGUMENT" });
    await assert.rejects(tx.keys("none").get("a"), { code: "NOT_FOUND" });
    await Promise.all(["b", "c", "d"].map((key) => tx.keys().set(key, "1")));
  });
  assert.equal(await remote.keys.exists("a", "b", "c", "d"), 4);
});

test("the operations of Transact wait for their turn, but its begin and commit do not", async (t) => {
  const { remote } = await serveDatabase(t);
  await remote.transact((tx) => tx.keys().set("a", "1"));
  const admit = t.mock.method(Scheduler.prototype, "admit", () => Promise.resolve());
  const turnsOf = async (count: number) => {
    admit.mock.resetCalls();
    await remote.transact(async (tx) => {
      await Promise.all(Array.from({ length: count }, () => tx.keys().increment("a")));
    });
    return admit.mock.callCount();
  };
  assert.equal((await turnsOf(50)) - (await turnsOf(10)), 40);
  assert.ok((await turnsOf(1)) <= 2);
  assert.equal(String(await remote.keys.get("a")), "62");
});
