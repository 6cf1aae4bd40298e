import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import { openPort } from "../protocols/open-port.ts";
import { ClusterServer } from "./cluster-server.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import { createServerDependencies } from "./server-dependencies.ts";

test("ClusterServer releases its ports if NATS is unreachable", async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), "cronosdb-server-"));
  t.after(() => rm(dataDir, { recursive: true, force: true }));
  const nobody = { accept: () => {}, acceptRelayed: () => {} };
  const free = await openPort({ host: "127.0.0.1", port: 0 }, nobody);
  await free.close();
  const flags = {
    "data-dir": dataDir,
    "node-id": "n1",
    // Nobody listens at port 1.
    cluster: "127.0.0.1:1",
    "grpc-addr": "off",
    "http-addr": "off",
    "resp-addr": `127.0.0.1:${free.port}`,
  };
  const config = buildServerConfig(readSettings({ flags, environment: {} }).values);
  const cluster = must(config.cluster);
  const log = (): void => {};
  const parts = { ...createServerDependencies(), log: { info: log, warn: log, error: log } };
  const onReady = (): void => assert.fail("It cannot be ready");
  const starting = ClusterServer.start({ config, cluster, parts, onReady, patienceMs: 0 });
  await assert.rejects(starting, { code: "UNAVAILABLE" });
  await (await openPort(free, nobody)).close();
});
