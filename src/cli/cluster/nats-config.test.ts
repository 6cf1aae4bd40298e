import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../../../tools/source-tree.ts";
import { buildNatsConfig } from "./nats-config.ts";

const deployed = {
  name: "$NATS_NAME",
  listen: "0.0.0.0:4222",
  monitor: "0.0.0.0:8222",
  routeListen: "0.0.0.0:6222",
  routes: ["nats1:6222", "nats2:6222", "nats3:6222"],
  storeDirectory: "/data",
};

test("buildNatsConfig() matches deploy/nats.conf and docs/operations/cluster.md", () => {
  const read = (path: string): string => readFileSync(join(projectRoot, path), "utf8");
  assert.equal(read("deploy/nats.conf").replace(/^#.*\n/, ""), buildNatsConfig(deployed));
  const shown = /^```\n(server_name:[^`]*)```$/m.exec(read("docs/operations/cluster.md"))?.[1];
  assert.equal(shown, buildNatsConfig(deployed));
});

test("buildNatsConfig() has sync_interval unless the server would refuse it", () => {
  for (const version of ["2.10.0", "2.15.1", "3.0.0", "dev", ""]) {
    assert.match(buildNatsConfig(deployed, version), /^ {2}sync_interval: always$/m, version);
  }
  assert.doesNotMatch(buildNatsConfig(deployed, "2.9.10"), /sync_interval/);
});

test("buildNatsConfig() escapes a Windows path", () => {
  const config = buildNatsConfig({ ...deployed, storeDirectory: String.raw`C:\Users\new` });
  assert.ok(config.includes(String.raw`store_dir: "C:\\Users\\new"`), config);
});
