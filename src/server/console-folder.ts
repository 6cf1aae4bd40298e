/** Locates the web console's files. tools/library-server.ts replaces this module in the bundle. */
import { join } from "node:path";

export const consoleFolder: string | undefined = join(import.meta.dirname, "../../console");
