/** Tests that the Node.js driver recovers when all its connections close together, as in a crash. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { MongoClient as ServedClient } from "../../src/protocols/mongo/client.ts";
import { mongoFixture } from "../support/mongo-fixture.ts";
import { until } from "../support/until.ts";

for (const first of ["monitor", "pool"]) {
  test(`the driver retries a read after losing all connections, the ${first}'s first`, async (t) => {
    const { server, port, close } = await mongoFixture({ hasFailPoints: true });
    const driver = new MongoClient(`mongodb://127.0.0.1:${port}`, { minHeartbeatFrequencyMS: 1 });
    t.after(() => driver.close().finally(close));
    await driver.db("admin").command({
      configureFailPoint: "failCommand",
      mode: { times: 1 },
      data: { failCommands: ["find"], blockConnection: true, blockTimeMS: 500 },
    });
    const read = driver.db("shop").collection("orders").findOne();
    const clients = () => server.clients.all.filter((each) => each instanceof ServedClient);
    await until(() => clients().some(({ lastCommand }) => lastCommand === "find"));
    for (const { connection } of first === "monitor" ? clients() : clients().toReversed())
      connection.destroy();
    assert.equal(await read, null);
  });
}
