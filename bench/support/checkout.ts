/**
 * Which built checkout of the project is measured: this one, or another one, so that both can be
 * compared in one run. The load always comes from this one; what is under it is the other's.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { projectRoot } from "../../tools/source-tree.ts";

/** The root of a checkout. */
export type Checkout = string;

export const thisCheckout: Checkout = projectRoot;

/** The checkout at a path. Throws when none is there, or it is not built. */
export function checkoutAt(path: string): Checkout {
  const root = resolve(path);
  if (existsSync(serverProgram(root))) return root;
  throw new Error(`No built checkout in ${root}: npm ci && npm run build makes one`);
}

/** The program `cronosdb` of a checkout. */
export function serverProgram(checkout: Checkout): string {
  return join(checkout, "dist/src/cli/main.js");
}

/** What `import "cronosdb"` gives in a checkout. */
export async function libraryOf(checkout: Checkout): Promise<typeof import("../../src/index.ts")> {
  const bundled = join(checkout, "dist/lib/index.js");
  // The first release has no bundle.
  const path = existsSync(bundled) ? bundled : join(checkout, "dist/src/index.js");
  return import(pathToFileURL(path).href);
}
