/** Drivers pool their sessions, so an idle one must hold nothing of its last transaction. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { RealClock } from "../../src/ports/real-clock.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { listenMongo } from "../../src/protocols/mongo/listen.ts";
import { liveMemory } from "../support/live-memory.ts";
import { memoryEngine } from "../support/memory-engine.ts";

test("an idle session does not keep its committed transaction", async (t) => {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const { shard } = engine.shardParts;
  const listener = await listenMongo({
    engine,
    clock,
    clients: new ClientRegistry(clock),
    commands: mongoCommands,
    host: "127.0.0.1",
    port: 0,
    memoryBytes: () => 0,
    onFault: assert.ifError,
  });
  const client = new MongoClient(`mongodb://127.0.0.1:${listener.port}/?directConnection=true`);
  t.after(() =>
    client
      .close()
      .then(() => listener.close())
      .then(() => engine.close()),
  );
  const items = await client.db("a").createCollection("items");
  const begun: WeakRef<object>[] = [];
  const begin = shard.begin.bind(shard);
  shard.begin = (options) => {
    const transaction = begin(options);
    begun.push(new WeakRef(transaction));
    return transaction;
  };
  const session = client.startSession();
  await session.withTransaction(() => items.insertOne({ a: 1 }, { session }));
  await client.db("a").command({ ping: 1 });
  await liveMemory();
  assert.deepEqual(
    begun.map((each) => each.deref() === undefined),
    [true],
  );
});
