/**
 * Locates the built checkout to measure, so that two versions can be compared in one run. The load
 * generator always comes from the current checkout; only the server or library under test varies.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { projectRoot } from "../../tools/source-tree.ts";

/** The root of a checkout. */
export type Checkout = string;

export const thisCheckout: Checkout = projectRoot;

/** Resolves the checkout at a path. Throws if it does not exist or is not built. */
export function checkoutAt(path: string): Checkout {
  const root = resolve(path);
  if (existsSync(serverProgram(root))) return root;
  throw new Error(`No built checkout in ${root}: npm ci && npm run build makes one`);
}

/** Returns the path of a checkout's `cronosdb` program. */
export function serverProgram(checkout: Checkout): string {
  return join(checkout, "dist/src/cli/main.js");
}

/** Imports the `cronosdb` library from a checkout. */
export async function libraryOf(checkout: Checkout): Promise<typeof import("../../src/index.ts")> {
  const bundled = join(checkout, "dist/lib/index.js");
  // The first release has no bundle.
  const path = existsSync(bundled) ? bundled : join(checkout, "dist/src/index.js");
  return import(pathToFileURL(path).href);
}
