import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect, open } from "../../src/index.ts";

test("commandItemsMax applies to the library, gRPC and HTTP", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-items-"));
  const listen = { grpc: "127.0.0.1:0", http: "127.0.0.1:0" };
  const db = await open(folder, { settings: { commandItemsMax: 2 }, listen });
  const remote = await connect(must(db.addresses.grpc));
  t.after(async () => {
    await remote.close();
    await db.close();
    rmSync(folder, { recursive: true });
  });
  const error = { code: "TOO_LARGE", message: /has 3 .* at most 2;.*--command-max-items/ };
  const fields = { a: 1, b: 2, c: 3 };
  for (const keys of [db.keys, db.namespace("global").keys, remote.keys]) {
    await keys.hash.set("h", { a: 1, b: 2 });
    await assert.rejects(keys.hash.set("h", fields), error);
    await assert.rejects(keys.hash.delete("h", "a", "b", "c"), error);
    await assert.rejects(keys.delete("h", "i", "j"), error);
    await assert.rejects(keys.exists("h", "i", "j"), error);
    assert.equal(await keys.hash.delete("h", "a", "c"), 1);
  }
  await assert.rejects(
    db.transact((tx) => tx.keys().hash.set("h", fields)),
    error,
  );
  await assert.rejects(
    db.transact(async (tx) => tx.keys().hash.set("h", fields)),
    error,
  );
  await assert.rejects(
    remote.transact(async (tx) => tx.keys().hash.set("h", fields)),
    error,
  );
  const response = await fetch(`http://${db.addresses.http}/api/v1/command`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ command: ["DEL", "h", "i", "j"] }),
  });
  assert.match(await response.text(), error.message);
});
