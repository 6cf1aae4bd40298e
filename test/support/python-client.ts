/** Finds what the tests of clients/python need: an interpreter with redis-py, and the package. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { requirePython } from "./real-server.ts";

const currentPython = join(projectRoot, ".tmp/current/python/bin/python");

/** The programs that tests run with the package. */
export const pythonTestFolder = join(projectRoot, "clients/python/tests");

/**
 * Returns the Python of tools/install-current, which has a current redis-py, or else the system's.
 * Skips or throws like requireServer().
 */
export function requireCurrentPython(t: TestContext): string | undefined {
  return existsSync(currentPython) ? currentPython : requirePython(t, "redis");
}

/** Lets Python import the package: from its sources, or as tools/check-python has installed it. */
export function pythonEnvironment(): Record<string, string> {
  const installed = process.env["TEST_PYTHON_PACKAGE"] ?? join(projectRoot, "clients/python/src");
  return {
    PYTHONPATH: [installed, pythonTestFolder].join(delimiter),
    PYTHONPYCACHEPREFIX: join(projectRoot, ".tmp/python-cache"),
  };
}
