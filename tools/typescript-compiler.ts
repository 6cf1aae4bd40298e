/** Runs the TypeScript compiler, for the steps of the build that need it. */
import { execFile } from "node:child_process";
import { join } from "node:path";

/**
 * Runs tsc with `config`, a path relative to `root`. Rejects with the compiler's messages on
 * failure.
 */
export function runCompiler(root: string, config: string): Promise<void> {
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [compiler, "-p", config], { cwd: root }, (error, stdout, stderr) => {
      if (error === null) resolve();
      else reject(new Error(`tsc -p ${config} failed:\n${stdout}${stderr}`));
    });
  });
}
