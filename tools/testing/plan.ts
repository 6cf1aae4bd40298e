/**
 * Which files a run takes, and how they share processes. Loading the sources and warming up the
 * compiler take longer than most files' tests, so one process runs many files. The groups depend
 * only on the list of files: a failure that needs its neighbours can be repeated.
 */
import { filesUnder } from "../source-tree.ts";
import { budgetSecondsOf, endToEnd, hasOwnProcess, tierOf } from "./tiers.ts";

export const suites = ["quick", "integration", "long", "e2e", "unit", "fuzz", "torture"] as const;
export type Suite = (typeof suites)[number];

/** More files in a process save little, and leave a core idle at the end of a run. */
const QUICK_FILES_PER_PROCESS = 200;
const SLOW_FILES_PER_PROCESS = 60;

export interface Selection {
  /** If undefined, the quick tier is used, or all tiers if there are filters. */
  readonly suite: Suite | undefined;
  /** A file is selected if its path contains one of these strings. */
  readonly filters: readonly string[];
}

const isInSuite: Readonly<Record<Suite, (file: string) => boolean>> = {
  quick: (file) => tierOf(file) === "quick",
  integration: (file) => tierOf(file) === "integration",
  long: (file) => tierOf(file) === "long",
  e2e: (file) => endToEnd.some((path) => file.startsWith(path)),
  unit: (file) => file.startsWith("src/") && tierOf(file) === "quick" && !isFuzz(file),
  fuzz: isFuzz,
  torture: (file) => /^test\/(?:crash|interruption\/long|simulation|torture)\//.test(file),
};

function isFuzz(file: string): boolean {
  return file.endsWith(".fuzz.test.ts");
}

export function testFiles(): string[] {
  const folders = ["src", "console", "tools", "test", "bench"];
  return folders.flatMap((folder) => filesUnder(folder, ".test.ts"));
}

export function selectFiles(files: readonly string[], selection: Selection): string[] {
  const { filters, suite = filters.length === 0 ? "quick" : undefined } = selection;
  return files
    .filter((file) => suite === undefined || isInSuite[suite](file))
    .filter((file) => filters.length === 0 || filters.some((filter) => file.includes(filter)));
}

/** The files of each process. The expensive ones come first, so that all cores finish together. */
export function groupFiles(files: readonly string[]): string[][] {
  const groups = new Map<string, string[]>();
  for (const file of files) {
    const folder = /^(?:test\/)?[^/]+/.exec(file)?.[0];
    const key = hasOwnProcess(file) ? file : `${tierOf(file)} ${folder}`;
    groups.set(key, [...(groups.get(key) ?? []), file]);
  }
  const costOf = (group: readonly string[]): number => {
    return Math.min(
      Number.MAX_VALUE,
      group.reduce((sum, file) => sum + budgetSecondsOf(file), 0),
    );
  };
  return [...groups.values()].flatMap(evenParts).sort((a, b) => costOf(b) - costOf(a));
}

function evenParts(files: readonly string[]): string[][] {
  const isQuick = files.every((file) => tierOf(file) === "quick");
  const count = Math.ceil(
    files.length / (isQuick ? QUICK_FILES_PER_PROCESS : SLOW_FILES_PER_PROCESS),
  );
  const size = Math.ceil(files.length / count);
  return Array.from({ length: count }, (_, n) => files.slice(n * size, (n + 1) * size));
}
