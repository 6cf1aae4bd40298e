/** Tests a client whose calls another shard's process relays to the meta shard. */
import assert from "node:assert/strict";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";
import { connect } from "./connect.ts";

async function connectThroughRelay(t: TestContext) {
  const engine = await open(":memory:");
  const options = { address: "127.0.0.1:0", clock: new RealClock(), engine };
  const meta = await listenGrpc(options);
  const toMeta = async () => connectSocket(Number(meta.address.split(":")[1]), "127.0.0.1");
  const front = await listenGrpc({ ...options, front: { connect: toMeta } });
  const db = await connect(front.address, { direct: false });
  t.after(async () => {
    await db.close();
    await Promise.all([front.close(), meta.close()]);
    await engine.close();
  });
  return db;
}

test("a small relayed call does not overtake a large one of its connection", async (t) => {
  const db = await connectThroughRelay(t);
  const keys = ["a", "b", "c"];
  const large = Buffer.alloc(500_000);
  await Promise.all(keys.flatMap((key) => [db.keys.set(key, large), db.keys.set(key, "2")]));
  for (const key of keys) assert.equal((await db.keys.get(key))?.length, 1);
});

test("a call with a stream of requests is relayed from an exchange", async (t) => {
  const db = await connectThroughRelay(t);
  await db.transact(async (tx) => tx.keys().set("a", "1"));
  assert.equal(String(await db.keys.get("a")), "1");
});
