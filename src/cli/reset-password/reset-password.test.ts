import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { open } from "../../engine/open/open.ts";
import { resetUserPassword } from "./reset-password.ts";

test("resetUserPassword() needs a database that can be opened here", async (t) => {
  const path = await mkdtemp(join(tmpdir(), "cronosdb-let-in-"));
  t.after(() => rm(path, { recursive: true, force: true }));
  const options = { user: "default", warn: () => {} };
  await assert.rejects(resetUserPassword(path, options), hasCode("NOT_FOUND"));
  await mkdir(join(path, "store"));
  await writeFile(join(path, "store", "base.mdb"), "");
  await writeFile(join(path, "node"), "{}");
  await assert.rejects(resetUserPassword(path, options), /belongs to a node of a cluster/);
  const alone = join(path, "alone");
  await (await open(alone)).close();
  assert.match(await resetUserPassword(alone, options), /^\S{32,}$/);
  await assert.rejects(resetUserPassword(alone, { ...options, user: "nobody" }), /no user nobody/);
});
