import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "./connect.ts";
import { until } from "../../test/support/until.ts";
import { toCronosError } from "../base/errors.ts";
import { unrestrictedUserState } from "../engine/auth/access.ts";
import { passwordHash } from "../engine/auth/rules.ts";
import { deriveStoredPassword } from "../engine/auth/stored-password.ts";
import { usersPrefix } from "../engine/auth/user-store.ts";
import { open } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";

const names = { isCommand: () => true, isCategory: () => true };

test("gRPC requires credentials, and applies the user's rules to every call", async (t) => {
  const db = await open(":memory:");
  const clock = new RealClock();
  const listener = await listenGrpc({ engine: db, address: "127.0.0.1:0", clock });
  const anybody = await connect(listener.address);
  const ann = await connect(listener.address, { username: "ann", password: "secret" });
  t.after(async () => {
    await Promise.all([anybody.close(), ann.close()]);
    await listener.close();
    await db.close();
  });
  await anybody.keys.set("k", "v");
  const rules = ["on", ">secret", "~mail*", "%R~k", "+@read", "+event.publish", "+set"];
  await db.users.change("ann", rules, names);
  db.users.requirePassword("root");
  const event = { topic: "mail", id: "1", at: 1, payload: "x" };
  const unknown = { code: "UNAUTHENTICATED" };
  await assert.rejects(anybody.keys.get("k"), unknown);
  await assert.rejects(anybody.events.publish(event), unknown);
  await assert.rejects(anybody.events.listTopics(), unknown);
  const subscription = anybody.events.subscribe({ topic: "mail" })[Symbol.asyncIterator]();
  await assert.rejects(subscription.next(), unknown);
  const denied = { code: "PERMISSION_DENIED" };
  assert.equal(String(await ann.keys.get("k")), "v");
  await assert.rejects(ann.keys.set("k", "x"), denied);
  await ann.keys.set("mail", "x");
  await assert.rejects(ann.keys.delete("mail"), denied);
  await assert.rejects(ann.zmap().get("other"), denied);
  await assert.rejects(ann.zmap().watch("other"), denied);
  await assert.rejects(ann.namespaces.create("shop"), denied);
  await ann.events.publish(event);
  await assert.rejects(ann.events.publish({ ...event, topic: "other" }), denied);
  await assert.rejects(ann.events.deleteTopic("mail"), denied);
  assert.equal((await ann.events.get("mail", "1"))?.id, "1");
});

for (const [password, outcome] of [
  ["secret", "continues"],
  ["other", "UNAUTHENTICATED"],
] as const) {
  test(`a worker whose unsalted hash another process replaces by "${password}": ${outcome}`, async (t) => {
    const db = await open(":memory:");
    const { shard } = db.shardParts;
    // Like a shard other than shard 0, this engine only copies the rows of users.
    db.users.follow(undefined);
    const copyUser = async (hash: string): Promise<void> => {
      const state = { ...unrestrictedUserState, noPassword: false, passwords: [hash] };
      await shard.execute((tx) => tx.put(`${usersPrefix}ann`, Buffer.from(JSON.stringify(state))));
      db.users.reload(shard.tip);
    };
    await copyUser(passwordHash("secret"));
    const clock = new RealClock();
    const listener = await listenGrpc({ engine: db, address: "127.0.0.1:0", clock });
    const ann = await connect(listener.address, { username: "ann", password: "secret" });
    t.after(async () => {
      await ann.close();
      await listener.close();
      await db.close();
    });
    const seen = new Set<string>();
    const worker = ann.events.work({ topic: "t" }, ({ id }) => void seen.add(id));
    worker.done.catch((error: unknown) => seen.add(toCronosError(error).code));
    await db.events.publish({ topic: "t", id: "started", payload: "x" });
    await until(() => seen.delete("started"));
    await copyUser(await deriveStoredPassword(passwordHash(password), "A".repeat(22)));
    await db.events.publish({ topic: "t", id: "continues", payload: "x" });
    await until(() => seen.has("continues") || seen.has("UNAUTHENTICATED"));
    assert.ok(seen.has(outcome), [...seen].join());
  });
}
