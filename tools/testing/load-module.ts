/**
 * Loads a test file.
 *
 * Each import() walks the whole graph of modules with several promises for each edge, all of which
 * node:test tracks. require() takes half the time, but cannot load a file with a top-level await.
 */
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

export async function loadModule(path: string): Promise<void> {
  try {
    createRequire(import.meta.url)(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_REQUIRE_ASYNC_MODULE") throw error;
    // The other files come first: require() fails on a module that import() is still loading.
    await Promise.resolve();
    await import(pathToFileURL(path).href);
  }
}
