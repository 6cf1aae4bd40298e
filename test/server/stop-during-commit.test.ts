/** Stops a real server during the second attempt of a sliced commit, for which all writers wait. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { must } from "../../src/base/assert.ts";
import { connect, open } from "../../src/index.ts";
import { ServerProcess } from "../support/server-process.ts";

const program = fileURLToPath(new URL("../support/repeated-commit-server.js", import.meta.url));
const eventOf = (id: string) => ({ topic: "t", id, payload: "x", in: 3_600_000 });

test("SIGTERM during the second attempt of a commit completes and answers it, and exits with 0", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-stop-"));
  const server = await ServerProcess.start(folder, [], { program });
  t.after(() => server.stop("SIGKILL").then(() => rmSync(folder, { recursive: true })));
  await using db = await connect(must(server.ready.grpc));
  await db.events.publish(eventOf("old"));
  const committing = db.transact(
    async (tx) => {
      await tx.keys().set("k", "v");
      await tx.events.cancel({ topic: "t", prefix: "old" });
      await tx.events.publish(eventOf("a"));
      await tx.events.cancel({ topic: "t", prefix: "none" });
      await tx.events.publish(eventOf("b"));
    },
    { tries: 1 },
  );
  await server.logged("Second attempt", "ever");
  const [{ code, stderr }] = await Promise.all([server.stop(), committing]);
  assert.equal(code, 0, stderr);

  await using stored = await open(folder);
  const { items } = await stored.events.listPending({ topic: "t" });
  assert.deepEqual(items.map(({ id }) => id).toSorted(), ["a", "b"]);
  assert.equal(String(await stored.keys.get("k")), "v");
});
