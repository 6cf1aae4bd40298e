/** For programs that a test starts very often: one file loads in a third of the time. */
import { buildSync } from "esbuild";

/** `path`: of a compiled program. Returns that of its bundle, which is beside it. */
export function bundledProgram(path: string): string {
  const outfile = path.replace(/\.js$/, ".bundle.mjs");
  const how = { bundle: true, format: "esm", platform: "node", packages: "external" } as const;
  buildSync({ ...how, entryPoints: [path], outfile, logLevel: "error" });
  return outfile;
}
