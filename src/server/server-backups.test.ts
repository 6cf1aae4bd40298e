import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readBackup } from "../engine/backup/read-backup.ts";
import { open } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { ServerBackupService } from "./server-backups.ts";

test("ServerBackupService makes backups on request and on schedule, and then verifies all rows", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-backups-"));
  t.after(() => rm(parent, { recursive: true }));
  const dataDir = join(parent, "data");
  const directory = join(parent, "backups");
  const db = await open(dataDir);
  await db.keys.set("k", "v");
  const log = { info() {}, warn() {}, error: (_: object, text: string) => assert.fail(text) };
  const backups = new ServerBackupService(dataDir, { clock: new RealClock(), log });
  assert.ok((await readBackup({ name: "it", chunks: await backups.create() })).last.index > 0);
  await new Promise<void>((onRead) => {
    const readAllRows = async (): Promise<boolean> => {
      onRead();
      return true;
    };
    backups.setDatabase({ databaseId: () => "a1", readAllRows, flush: () => db.flush() });
    backups.setSchedule({ directory, intervalMs: 3_600_000, keep: 1 });
  });
  await backups.stop();
  await db.close();
  assert.match(String(await readdir(directory)), /^cronosdb-[^,]+-a1\.backup$/);
});
