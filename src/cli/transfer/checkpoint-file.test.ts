import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CheckpointFile } from "./checkpoint-file.ts";

function makePlace(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-checkpoint-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "dump/db"), { recursive: true });
  const file = join(folder, "dump/db/a.bson");
  writeFileSync(file, "a");
  const time = { now: 0 };
  const directory = join(folder, "state");
  const open = (source: string, given: object = {}): CheckpointFile => {
    const run = { format: "csv", source, given: { server: "a:1", resume: true, ...given } };
    return new CheckpointFile(run, { directory, now: () => time.now });
  };
  return { folder, file, directory, time, open };
}

test("CheckpointFile saves positions every second, and uses them only with --resume", (t) => {
  const { file, directory, time, open } = makePlace(t);
  const first = open(file);
  assert.equal(first.save(), false);
  first.reach("rows", "1");
  assert.equal(open(file).wasFound, false);
  time.now = 1_000;
  first.reach("rows", "2");
  assert.equal(open(file).markOf("rows"), "2");
  assert.equal(open(file, { password: "new", server: "u:p@a:1" }).markOf("rows"), "2");
  assert.equal(open(file, { resume: false }).markOf("rows"), undefined);
  writeFileSync(join(directory, readdirSync(directory)[0] ?? ""), '[["rows');
  assert.equal(open(file).wasFound, false);
  first.remove();
  assert.deepEqual(readdirSync(directory), []);
});

test("CheckpointFile ignores the positions of another source, server or flag", (t) => {
  const { folder, file, open } = makePlace(t);
  for (const source of [file, join(folder, "dump")]) {
    const first = open(source);
    first.reach("rows", "1");
    assert.equal(first.save(), true);
    assert.equal(open(source).wasFound, true);
    assert.equal(open(source, { server: "b:1" }).wasFound, false);
    assert.equal(open(source, { bucket: "b" }).wasFound, false);
    appendFileSync(file, "b");
    assert.equal(open(source).wasFound, false);
  }
});

test("CheckpointFile works without a writable directory", (t) => {
  const { file, directory, open } = makePlace(t);
  writeFileSync(directory, "");
  const checkpoint = open(file);
  checkpoint.reach("rows", "1");
  assert.equal(checkpoint.save(), false);
  checkpoint.remove();
});
