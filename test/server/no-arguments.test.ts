/** Tests the program as a new user starts it, without arguments. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { ServerReadyAnnouncement } from "../../src/server/server.ts";
import { waitForExit, startCommand } from "../support/server-process.ts";

test("cronosdb without arguments starts a server and reports it", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-alone-"));
  const ports = ["GRPC", "HTTP", "RESP"].map((name) => [`CRONOS_${name}_ADDR`, "127.0.0.1:0"]);
  const environment = {
    ...Object.fromEntries(ports),
    CRONOS_DATA_DIR: folder,
    npm_command: "exec",
  };
  const server = startCommand([], { environment });
  const end = waitForExit(server);
  t.after(async () => {
    server.kill("SIGKILL");
    await end;
    rmSync(folder, { recursive: true });
  });
  const [line] = await Promise.race([
    once(server.stdout, "data"),
    end.then(({ stderr }) => assert.fail(stderr)),
  ]);
  const { http, resp } = JSON.parse(String(line)) as ServerReadyAnnouncement;

  server.kill("SIGTERM");
  const { code, stdout, stderr } = await end;
  assert.deepEqual([code, stdout], [0, String(line)]);
  for (const part of [
    `  ${folder}\n`,
    `  ${resp}\n`,
    `npx cronosdb shell http://${http}\n`,
    "--help\n",
  ]) {
    assert.ok(stderr.includes(part), stderr);
  }
});
