import assert from "node:assert/strict";
import { test } from "node:test";
import { RealClock } from "../ports/real-clock.ts";
import { readSettings } from "./config/read-settings.ts";
import { exitCodes } from "./exit-codes.ts";
import { runServer } from "./run-server.ts";

// The tests that need a separate process are in test/server/serve.test.ts.
test("runServer() opens nothing when nobody could reach the server", async () => {
  const off = Object.fromEntries(["grpc", "http", "resp"].map((name) => [`${name}-addr`, "off"]));
  const { values } = readSettings({ flags: off, environment: {} });
  const never = async (): Promise<never> => assert.fail("Nothing is to be opened");
  const others = { udp: never, admin: never, mongo: never };
  const listeners = { grpc: never, http: never, resp: never, ...others };
  const parts = { clock: new RealClock(), listeners, openEngine: never };
  const status = await runServer({ values, read: () => values, warnings: [], parts });
  assert.equal(status, exitCodes.settings);
});
