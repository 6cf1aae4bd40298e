import assert from "node:assert/strict";
import { test } from "node:test";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { runTransfer } from "./run-transfer.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { QuotaSubject } from "./unchecked-limits.ts";

test("a dry run names the quotas and series limits of its target", async (t) => {
  const { http: server } = await startInProcessServer(t, { "max-values-per-tag": "7" });
  const link = new TransferHttpClient({ server });
  const headers = { "content-type": "application/json" };
  await link.text("/api/v1/command", { headers, body: '{"command":["NAMESPACE","CREATE","a"]}' });
  await link.text("/query", { query: { q: "CREATE DATABASE d" }, body: "" });
  const put = (path: string, body: string) => link.text(path, { method: "PUT", headers, body });
  await put("/api/v1/limits/namespaces/a", '{"storageBytes":900,"pendingEvents":5}');
  await put("/api/v1/limits/databases/d", '{"series":3}');
  const run = async (scope: QuotaSubject, dryRun = true): Promise<string> => {
    let text = "";
    const about = { what: "items", given: { server, dryRun }, scope };
    await runTransfer(
      about,
      async () => {},
      (part) => void (text += part),
    );
    return text;
  };
  const storage = /^Not checked .*: the quota storageBytes of namespace a \(\d+ of 900 used\)\n/;
  assert.match(await run({ data: "keys", name: "a.b" }), storage);
  const series = /series of database d \(0 of 3 used\), --max-values-per-tag 7\n/;
  assert.match(await run({ data: "points", name: "d" }), series);
  assert.equal(await run({ data: "keys", name: "ab" }), "0 items would be written\n");
  assert.equal(await run({ data: "keys", name: "a" }, false), "0 items written\n");
});
