import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { createPrivateTempDirectory, removeDirectory } from "./real-directories.ts";

const program = `
  import fs from "node:fs";
  const { open } = await import(process.argv[1]);
  const count = () => fs.readdirSync("/dev/fd").length;
  await (await open("first")).close();
  for (const free of [0, 1, 2, 3, 4, 5, 6, 7, 8, 50]) {
    const before = count();
    const held = [];
    try { for (;;) held.push(fs.openSync("/dev/null")); } catch {}
    for (const descriptor of held.splice(0, free)) fs.closeSync(descriptor);
    const result = await open("db").then((db) => db.close(), (e) => e.code + " " + e.message);
    for (const descriptor of held) fs.closeSync(descriptor);
    console.log("leaked", count() - before, result ?? "opened");
  }
  const before = count();
  const all = await Promise.allSettled(Array.from({ length: 100 }, (_, n) => open("db" + n)));
  for (const { value } of all) await value?.close();
  const codes = new Set(all.flatMap(({ reason }) => reason?.code ?? []));
  console.log("at once: leaked", count() - before, ...codes);`;

test("open() at the limit of open files names the remedy and leaks nothing", (t) => {
  const cwd = createPrivateTempDirectory();
  t.after(() => removeDirectory(cwd));
  const module = new URL("../../lib/index.js", import.meta.url).href;
  const node = [process.execPath, "--input-type=module", "-e", program, module];
  const words = ["-c", 'ulimit -n 256 && exec "$@"', "sh", ...node];
  const { status, stdout, stderr } = spawnSync("sh", words, { cwd, encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /^(?:leaked 0 OVERLOADED Cannot open .*ulimit -n.*\n){9}leaked 0 opened\n/);
  assert.match(stdout, /at once: leaked 0 OVERLOADED\n$/);
});
