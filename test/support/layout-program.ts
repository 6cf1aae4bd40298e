/** The `cronosdb` program with the bucket layout selected in test-layout.ts. */
import { forceLayout } from "./force-layout.ts";

forceLayout();

export { runProgram } from "../../src/cli/program.ts";
