import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { runImport } from "./run-transfer.ts";

test("runImport() explains how to resume after a failure, and removes the checkpoint on success", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-state-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const run = async (source: string, resume: boolean, end: number): Promise<string> => {
    let told = "";
    const parts = { directory, now: () => 0, tell: (text: string) => void (told += text) };
    const about = { format: "redis", source, given: { resume }, what: "keys" };
    const status = await runImport(
      about,
      async (tally) => {
        for (let at = Number(tally.checkpoint.markOf("keys") ?? 0); at < 5; at++) {
          if (at === end) throw new CronosError("UNAVAILABLE", "It is lost");
          tally.wrote(1);
          tally.checkpoint.reach("keys", String(at + 1));
        }
      },
      parts,
    );
    return `${status} ${told}`;
  };
  const source = "redis://a";
  assert.equal(await run(source, false, 0), "1 cronosdb: It is lost\n");
  assert.match(await run(source, false, 3), /^1 3 keys written\n.* is lost\n.* with --resume\n$/);
  assert.match(await run(source, true, 9), /^0 Resumed: .*\n2 keys written\n$/);
  assert.deepEqual(readdirSync(directory), []);
  assert.match(await run(source, true, 9), /^0 This import was not interrupted.*\n5 keys written/);
  assert.match(await run("-", true, 9), /^2 cronosdb: --resume needs a file or a server/);
  assert.doesNotMatch(await run("-", false, 3), /--resume/);
});
