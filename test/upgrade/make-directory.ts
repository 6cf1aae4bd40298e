/**
 * Creates an archive for the upgrade tests. The build in PROJECT writes a data directory and is
 * then killed:
 *
 *   node dist/test/upgrade/make-directory.js PROJECT ARCHIVE.tar.gz [VERSION]
 *
 * VERSION selects the contents:
 * - `first`: only the data that the first release supports.
 * - `series`, `documents`, `searches` or `types`: only that kind of data.
 * - `operator`: administrative state, and a backup next to the directory.
 * - `format-2`: all kinds of data, written by servers (server-directories.ts).
 * - `format-3`: the data that format 3 added (format-3-contents.ts).
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Engine } from "../../src/engine/engine.ts";
import { writeBaseContents, writeLogOnlyKey, writeLaterFeatures } from "./contents.ts";
import { writeDocuments } from "./document-contents.ts";
import { writeFormat3 } from "./format-3-contents.ts";
import { writeAdminState } from "./operator-contents.ts";
import { writeSearches } from "./search-contents.ts";
import { writeSeries } from "./series-contents.ts";
import { writeServerDirectories } from "./server-directories.ts";
import { writeTypes } from "./type-contents.ts";

const [project = "", archive = "", version = ""] = process.argv.slice(2);
const entry = version === "format-3" ? "dist/lib/index.js" : "dist/src/index.js";
const release = (await import(
  pathToFileURL(resolve(project, entry)).href
)) as typeof import("../../src/index.ts");
const { connect, open } = release;
const directory = process.env["CRONOSDB_DIRECTORY"];

if (version === "format-2" || version === "format-3") {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-"));
  const program = resolve(project, "bin/cronosdb.js");
  if (version === "format-2") await writeServerDirectories(parent, { program, connect });
  else await writeFormat3(parent, program, release);
  const owner = ["--owner=0", "--group=0"];
  execFileSync("tar", ["czSf", resolve(archive), ...owner, "-C", parent, ...readdirSync(parent)]);
  rmSync(parent, { recursive: true });
} else if (directory === undefined) {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-"));
  const env = { ...process.env, CRONOSDB_DIRECTORY: join(parent, "data") };
  const args = [fileURLToPath(import.meta.url), project, archive, version];
  const { signal } = spawnSync(process.execPath, args, { env, stdio: "inherit" });
  if (signal !== "SIGKILL") throw new Error("The directory was not written");
  if (version === "operator") {
    const backup = [resolve(project, "bin/cronosdb.js"), "backup", "data", "data.backup"];
    execFileSync(process.execPath, backup, { cwd: parent });
  }
  execFileSync("tar", ["czf", resolve(archive), "-C", parent, ...readdirSync(parent)]);
  rmSync(parent, { recursive: true });
} else {
  const db = await open(directory);
  // At run time, open() returns the full engine, so these casts are safe.
  if (version === "documents") await writeDocuments(db as unknown as Engine);
  else if (version === "operator") await writeAdminState(db as unknown as Engine);
  else if (version === "searches") await writeSearches(db as unknown as Engine);
  else if (version === "series") await writeSeries(db);
  else if (version === "types") await writeTypes(db);
  else await writeBaseContents(db);
  if (version === "") await writeLaterFeatures(db);
  await db.close();
  await writeLogOnlyKey(await open(directory));
  process.kill(process.pid, "SIGKILL");
}
