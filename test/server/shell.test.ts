/** The program as a newcomer starts it: without arguments, and from the completion of bash. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { completionScripts } from "../../src/cli/shell/completion-scripts.ts";
import type { ReadyLine } from "../../src/server/server.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { endOf, startCommand } from "../support/server-process.ts";

const program = join(projectRoot, "dist/src/cli/main.js");

test("cronosdb alone starts a server and says so; bash completes its topics", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-alone-"));
  const ports = ["GRPC", "HTTP", "RESP"].map((name) => [`CRONOS_${name}_ADDR`, "127.0.0.1:0"]);
  const environment = {
    ...Object.fromEntries(ports),
    CRONOS_DATA_DIR: folder,
    npm_command: "exec",
  };
  const server = startCommand([], { environment });
  const end = endOf(server);
  t.after(async () => {
    server.kill("SIGKILL");
    await end;
    rmSync(folder, { recursive: true });
  });
  const [line] = await Promise.race([
    once(server.stdout, "data"),
    end.then(({ stderr }) => assert.fail(stderr)),
  ]);
  const { http, resp } = JSON.parse(String(line)) as ReadyLine;

  const headers = { "content-type": "application/json" };
  await fetch(`http://${http}/api/v1/topics/mail:eu`, { method: "PUT", headers, body: "{}" });
  const script = `${completionScripts.bash}
    cronosdb() { "$NODE" "$PROGRAM" "$@"; }
    COMP_LINE="cronosdb dead --server ${http} mail:e"
    COMP_POINT=\${#COMP_LINE}
    _cronosdb cronosdb e :
    echo "\${COMPREPLY[@]}"`;
  const env = { ...process.env, NODE: process.execPath, PROGRAM: program };
  assert.equal((await promisify(execFile)("bash", ["-c", script], { env })).stdout, "eu\n");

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
