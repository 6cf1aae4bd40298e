/** Builds the server of a released commit from the repository's history. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { projectRoot } from "../../tools/source-tree.ts";

const run = promisify(execFile);

/** Returns the program's path. The build is kept in .tmp/, and uses today's node_modules. */
export async function buildReleasedProgram(commit: string): Promise<string> {
  const root = join(projectRoot, ".tmp/releases", commit);
  const program = join(root, "dist/src/cli/main.js");
  const marker = join(root, "built");
  if (existsSync(marker)) return program;
  await rm(root, { recursive: true, force: true });
  await mkdir(root, { recursive: true });
  const archive = join(root, "sources.tar");
  await run("git", ["archive", "--output", archive, commit], { cwd: projectRoot });
  await run("tar", ["-xf", archive], { cwd: root });
  await symlink(join(projectRoot, "node_modules"), join(root, "node_modules"));
  // Run only the release's own bundling step, because its types and its console take much longer.
  const contents = 'import { bundle } from "./tools/bundle.ts"; await bundle(process.cwd());';
  const outfile = join(root, "dist/tools/bundle.mjs");
  await build({
    stdin: { contents, resolveDir: root },
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
  });
  await run(process.execPath, [outfile], { cwd: root });
  await writeFile(marker, "");
  return program;
}
