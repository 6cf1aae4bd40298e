import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeClient } from "../../test/support/fake-client.ts";
import { openTestShard } from "../../test/support/test-shard.ts";
import { UserStore } from "../engine/auth/user-store.ts";
import { RealClock } from "../ports/real-clock.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { ClientRegistry } from "./clients.ts";
import type { Client } from "./clients.ts";

test("ClientRegistry notifies only the clients of the user that was changed", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  const clients = new ClientRegistry(new RealClock(), users);
  const notified: string[] = [];
  const userChanged: Client["userChanged"] = ({ isDeleted, before }) => {
    notified.push(`${isDeleted} ${before.isOn}`);
  };
  fakeClient(clients, { userChanged });
  fakeClient(clients, { userChanged, userName: "eve" });
  const gone = fakeClient(clients, { userChanged });
  clients.remove(gone);
  const names = { isCommand: () => true, isCategory: () => true };
  await users.change("bob", ["on"], names);
  await users.delete(["bob"]);
  assert.deepEqual(notified, ["false false", "true true"]);
  assert.deepEqual([clients.size, clients.countOf("http"), clients.countOf("grpc")], [2, 2, 0]);
  await shard.close();
});

test("ClientRegistry visits each client once when many users are deleted together", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  const clients = new ClientRegistry(new RealClock(), users);
  const names = ["ann", "bob", "eve"];
  const catalog = { isCommand: () => true, isCategory: () => true };
  for (const name of names) await users.change(name, ["on"], catalog);
  const notified: string[] = [];
  let visits = 0;
  for (const name of names) {
    const client = fakeClient(clients, {
      userChanged: ({ account }) => notified.push(account.name),
    });
    Object.defineProperty(client, "userName", { get: () => (visits++, name) });
  }
  await users.delete(names);
  assert.deepEqual([notified, visits], [names, 3]);
  await shard.close();
});
