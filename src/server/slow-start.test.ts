import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../test/support/engine-fixture.ts";
import { RealClock } from "../ports/real-clock.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import { listenerStarters } from "./listeners.ts";
import { Server } from "./server.ts";

test("a worker's time to reclaim its jobs begins when the server listens", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.publishBatch([db.event("a", db.now)]);
  await db.subscribe({ subscriptionId: "s", heldIds: [] });
  await db.advance(1000);
  await db.kill();
  const other = await db.subscribe();
  const flags = { "grpc-addr": "off", "http-addr": "off", "resp-addr": "127.0.0.1:0" };
  const { values } = readSettings({ flags, environment: {} });
  const server = await Server.start(buildServerConfig(values), {
    clock: new RealClock(),
    log: { info() {}, warn() {}, error() {} },
    listeners: {
      ...listenerStarters,
      resp: (...args) => db.advance(60_000).then(() => listenerStarters.resp(...args)),
    },
    openEngine: async () => db.engine,
  });
  try {
    await db.advance(9000);
    assert.deepEqual(other.ids, []);
    await db.advance(5000);
    assert.deepEqual(other.ids, ["a"]);
  } finally {
    await server.stop();
  }
});
