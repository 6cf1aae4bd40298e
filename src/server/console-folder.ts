/** Where the library finds the console. Replaced in the bundle: see tools/library-server.ts. */
import { join } from "node:path";

export const consoleFolder: string | undefined = join(import.meta.dirname, "../../console");
