import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { importTableCommand } from "./table-commands.ts";

test("importTableCommand() names the quota of the default namespace in a dry run", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const headers = { "content-type": "application/json" };
  const body = '{"storageBytes":900}';
  const request = { method: "PUT", headers, body } as const;
  await new TransferHttpClient({ server }).text("/api/v1/limits/namespaces/global", request);
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-table-"));
  const { exitCode } = process;
  t.after(() => {
    process.exitCode = exitCode;
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, "a.csv"), "name,n\nAnn,1\n");
  const write = t.mock.method(process.stderr, "write", () => true);
  const flags = [join(folder, "a.csv"), "--bucket", "b", "--dry-run", "--server", server];
  await importTableCommand("csv").parseAsync(flags, { from: "user" });
  const summary = write.mock.calls.map((call) => call.arguments[0]).join("");
  assert.match(summary, /storageBytes of namespace global .*\n1 document would be written\n/);
});
