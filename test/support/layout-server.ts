/** Runs the `cronosdb` program with the bucket layout selected in test-layout.ts. */
import { join } from "node:path";
import { runProgram } from "../../src/cli/program.ts";
import { forceLayout } from "./force-layout.ts";

forceLayout();
await runProgram("0.0.0", {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted: () => {},
});
