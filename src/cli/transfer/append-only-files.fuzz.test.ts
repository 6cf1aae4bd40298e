import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { resolveRdbPath } from "./append-only-files.ts";

const message = /append-only file.*redis-server --appendonly yes/;
/** A dump with one key and a checksum of 0. */
const dump = `REDIS0010\xfa\x08aof-base\xc0\x01\0\x01k\x01v\xff${"\0".repeat(8)}`;

test("resolveRdbPath() accepts the base of an append-only file only if no commands follow", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-aof-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const written = (name: string, text: string): string => {
    writeFileSync(join(folder, `appendonly.aof${name}`), text, "latin1");
    return join(folder, `appendonly.aof${name}`);
  };
  const command = fc.oneof(
    fc.string().map((key) => `*2\r\n$3\r\nDEL\r\n$${key.length}\r\n${key}\r\n`),
    fc.nat().map((time) => `#TS:${time}\r\n`),
  );
  const property = fc.asyncProperty(fc.array(command, { maxLength: 2 }), async (commands) => {
    written(".2.incr.aof", commands.join(""));
    // Cover the formats of Redis 7 and of earlier versions.
    for (const file of [written(".2.base.rdb", dump), written("", dump + commands.join(""))]) {
      if (commands.length === 0) assert.equal(await resolveRdbPath(file), file);
      else await assert.rejects(resolveRdbPath(file), message);
    }
  });
  await fc.assert(property, { seed: testSeed, numRuns: rounds(15, 1_000) });
  await assert.rejects(resolveRdbPath(written(".manifest", "")), message);
  await assert.rejects(resolveRdbPath(folder), message);
});
