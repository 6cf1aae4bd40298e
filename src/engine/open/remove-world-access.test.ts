import assert from "node:assert/strict";
import { test } from "node:test";
import { removeWorldAccess } from "./remove-world-access.ts";

/** A fake disk with these files, all of which are world-readable. */
function diskOf(folders: Readonly<Record<string, readonly string[]>>, refusal?: Error) {
  const closed: string[] = [];
  return {
    closed,
    list: async (path: string) => [...(folders[path] ?? [])],
    revokeWorldAccess: async (path: string) => {
      if (refusal !== undefined) throw refusal;
      closed.push(path);
      return path in folders;
    },
  };
}

const ours = { "d/records": ["end", "1.segment"], "d/store": ["base.mdb", "runs"] };

test("removeWorldAccess() restricts only the database's own files", async () => {
  const disk = diskOf({ ...ours, d: ["LOCK", "records", "store"], "d/store/runs": ["1.run"] });
  await removeWorldAccess(disk, "d", assert.fail);
  assert.deepEqual(disk.closed.filter((path) => path !== "d/log").toSorted(), [
    "d",
    "d/LOCK",
    "d/records",
    "d/records/1.segment",
    "d/records/end",
    "d/store",
    "d/store/base.mdb",
    "d/store/runs",
    "d/store/runs/1.run",
  ]);
  const home = diskOf({ ...ours, d: ["letters", "records", "store"] });
  await removeWorldAccess(home, "d", assert.fail);
  assert.ok(home.closed.includes("d/records"));
  assert.ok(!home.closed.includes("d") && !home.closed.includes("d/letters"));
});

test("removeWorldAccess() warns once and continues if it cannot change permissions", async () => {
  const warnings: string[] = [];
  const disk = diskOf({ ...ours, d: ["records", "store"] }, new Error("EPERM: not permitted"));
  await removeWorldAccess(disk, "d", (text) => warnings.push(text));
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /^Other accounts .* access to d, .*EPERM.*chmod -R o-rwx/);
});
