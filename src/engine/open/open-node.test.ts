import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { openNode } from "./open-node.ts";
import type { OpenNodeOptions } from "./open-node.ts";
import { open } from "./open.ts";
import { defaultEngineSettings } from "../common/settings.ts";

const options: OpenNodeOptions = {
  clock: new RealClock(),
  settings: defaultEngineSettings,
  place: { servers: [], shard: "0", node: "n1" },
  warn: () => {},
  patienceMs: 0,
  lead: () => Promise.reject(new Error("Nobody leads")),
  follow: () => Promise.reject(new Error("Nobody follows")),
  onStream: () => false,
};

test("openNode() reports an unreachable log and leaves the database unchanged", async (t) => {
  const path = await mkdtemp(join(tmpdir(), "cronosdb-node-"));
  t.after(() => rm(path, { recursive: true, force: true }));
  const before = await open(path);
  await before.keys.set("k", "v");
  await before.close();
  // A port that nobody listens on any more.
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  server.close();
  const place = { ...options.place, servers: [`127.0.0.1:${port}`] };
  for (let attempt = 0; attempt < 2; attempt++) {
    await assert.rejects(openNode(path, { ...options, place }), {
      code: "UNAVAILABLE",
      message: /^Cannot reach the log of the cluster at 127/,
    });
  }
  const after = await open(path);
  assert.equal(String(await after.keys.get("k")), "v");
  await after.close();
});

test("open() refuses the directory of a node, whose log is elsewhere", async (t) => {
  const path = await mkdtemp(join(tmpdir(), "cronosdb-node-"));
  t.after(() => rm(path, { recursive: true, force: true }));
  await mkdir(join(path, "store"));
  await writeFile(join(path, "store", "base.mdb"), "");
  await assert.rejects(open(path), hasCode("CORRUPTION"));
  await writeFile(join(path, "node"), "{}");
  await assert.rejects(open(path), /start it with --cluster, or with --detach/);
});
