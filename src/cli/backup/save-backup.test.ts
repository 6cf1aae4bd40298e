import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Writable } from "node:stream";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { BlockEncoder } from "../../engine/backup/backup-blocks.ts";
import { positionOfNewLog } from "../../log/segments/open-segments.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { withProgress } from "./progress.ts";
import { saveToFile, saveToStream } from "./save-backup.ts";

function backup(): Buffer[] {
  const encoder = new BlockEncoder();
  const head = encoder.head();
  const log = encoder.encode({ kind: "log", before: positionOfNewLog, needed: 0 });
  const end = encoder.encode({ kind: "end", last: positionOfNewLog, time: 0 });
  return [head, ...log, ...end].map((bytes) => Buffer.from(bytes));
}

async function* arriving(chunks: readonly Buffer[], failure?: Error): AsyncGenerator<Buffer, void> {
  yield* chunks;
  if (failure !== undefined) throw failure;
}

test("saveToFile() leaves a whole file or none", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-save-"));
  t.after(() => rm(parent, { recursive: true }));
  const save = (chunks: AsyncIterable<Uint8Array>) => {
    return saveToFile(chunks, `${parent}/a`, new RealDisk());
  };
  await assert.rejects(save(arriving(backup(), new Error("cable"))), /cable/);
  await assert.rejects(save(arriving(backup().slice(0, 3))), hasCode("CORRUPTION"));
  const full = Object.assign(new Error("no space"), { code: "ENOSPC" });
  const disk = new RealDisk();
  disk.open = async (path, options) => {
    const file = await new RealDisk().open(path, options);
    return Object.assign(file, { write: () => Promise.reject(full) });
  };
  await assert.rejects(saveToFile(arriving(backup()), `${parent}/a`, disk), full);
  assert.deepEqual(await readdir(parent), []);
  await save(arriving(backup()));
  assert.deepEqual(await readdir(parent), ["a"]);
  assert.deepEqual(await readFile(`${parent}/a`), Buffer.concat(backup()));
  await assert.rejects(save(arriving(backup())), hasCode("ALREADY_EXISTS"));
});

test("saveToStream() stops when the reader closes the stream", async () => {
  const closed = new Writable({ write: (_chunk, _encoding, done) => done(new Error("EPIPE")) });
  closed.on("error", () => {});
  await assert.rejects(saveToStream(arriving(backup()), closed), /EPIPE/);
});

test("withProgress() prints progress only on a terminal", async () => {
  for (const isTTY of [true, false]) {
    let shown = "";
    let ms = 0;
    const terminal = { isTTY, write: (text: string) => (shown += text) };
    const clock = { monotonic: () => (ms += 500) };
    const chunks = withProgress(arriving([Buffer.alloc(1_000_000)]), { terminal, clock });
    for await (const chunk of chunks) assert.equal(chunk.length, 1_000_000);
    assert.equal(shown.includes("1.0 MB, 2.0 MB/s"), isTTY);
  }
});
