/**
 * Tests the code for other operating systems in a process that fakes their name and some of their
 * limits.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { simulatedPlatform } from "../../test/support/simulated-platform.ts";

const program = String.raw`
  import fs from "node:fs";
  const [, root, library] = process.argv;
  const { open } = await import(library);
  const directory = root + "/" + "long".repeat(40);
  let db = await open(directory);
  const event = { topic: "mail", id: "one", payload: "Hi" };
  await db.events.publish(event);
  const second = await open(directory).catch((error) => error.code);
  const hasSocket = "socket" in JSON.parse(fs.readFileSync(directory + "/LOCK", "utf8"));
  await db.close();
  db = await open(directory);
  console.log(second, hasSocket, (await db.events.publish(event)).duplicate);
  await db.close();
`;

for (const platform of ["darwin", "win32"] as const) {
  test(`a database in a long path is locked and keeps its data on ${platform}`, async (t) => {
    if (process.platform !== "linux") return t.skip("pipes are simulated with abstract sockets");
    const root = await mkdtemp(join(tmpdir(), "cronosdb-platform-"));
    t.after(() => rm(root, { recursive: true }));
    const library = new URL("../../lib/index.js", import.meta.url).href;
    const args = ["--input-type=module", "-e", program, root, library];
    const env = { ...process.env, ...simulatedPlatform(platform) };
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    assert.equal(stdout, "LOCKED true true\n");
  });
}
