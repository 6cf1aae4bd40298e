/** The files of bench/ that a test runs: a change repeats only the tests that it can affect. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { filesUnder, projectRoot } from "../source-tree.ts";

/** Finds imports, and programs that are started by the name of their file. */
const moduleName = /[\w-]+(?=\.[jt]s")/g;

/** The test, its benchmark, and all that they name. Files of the same name are all included. */
export function benchSources(test: string): string[] {
  const modules = filesUnder("bench", ".ts");
  const named = (name: string) => modules.filter((file) => basename(file, ".ts") === name);
  const sources = new Set([test, ...named(basename(test, ".test.ts"))]);
  for (const file of sources) {
    const names = readFileSync(join(projectRoot, file), "utf8").match(moduleName) ?? [];
    for (const found of names.flatMap(named)) sources.add(found);
  }
  return [...sources];
}
