/**
 * Finds sleeps and polling loops in tests. Both make a test depend on the speed of the machine, or
 * hang without a message. Tests wait with test/support/until.ts, for an event, or on a simulated
 * clock; a duration that is part of the scenario goes through test/support/scenario-pause.ts.
 *
 * Programs that tests hold in strings are not checked.
 */
import { blankSource, importsOf, lineAt } from "./scan-source.ts";

/** The two files that implement waiting. */
const waitingFiles = new Set(["test/support/until.ts", "test/support/scenario-pause.ts"]);

const sleepAdvice = "a real-time sleep: use until(), a simulated clock, or scenarioPause()";
const loopAdvice = "a polling loop: use until() of test/support/until.ts";

const timerCalls = /(?<![\w.#])(?:globalThis\.)?set(?:Timeout|Interval)\(/g;
const otherSleeps = /\b(?:waitForTimeout|Atomics\.wait)\(/g;
const timerNames = /\b(?:setTimeout|setInterval|scheduler)\b|\*/;

/** Matches the start of a loop. isPolling() then excludes `for … of` and counting loops. */
const loopStarts = /\b(?:while|for) \(/g;
const counting = /^[^;]*;\s*[\w.]+ [<>]=? [^;&|]*;[^;]*$/;
/** Matches a statement that only waits. */
const idling = /^await (?:(?:\w+\.)?(?:turn|quiet|scenarioPause)\(|new Promise.*setImmediate)/;

/** Returns one message per sleep or polling loop in the file. Only test code is checked. */
export function waitFaults(path: string, text: string): string[] {
  const isOfTests = path.startsWith("test/") || /\.test\.tsx?$/.test(path);
  if (!isOfTests || waitingFiles.has(path)) return [];
  const code = blankSource(text);
  const sleeps = [...code.matchAll(timerCalls), ...code.matchAll(otherSleeps)];
  const loops = [...code.matchAll(loopStarts)].filter(({ index }) => isPolling(code, index));
  return [
    ...timerImports(text, code).map((line) => `${path}:${line}: ${sleepAdvice}`),
    ...sleeps.map(({ index }) => `${path}:${lineAt(text, index)}: ${sleepAdvice}`),
    ...loops.map(({ index }) => `${path}:${lineAt(text, index)}: ${loopAdvice}`),
  ];
}

/**
 * Returns the numbers of the lines that import a timer. An import can rename the timer, which would
 * hide its calls.
 */
function timerImports(text: string, code: string): number[] {
  return importsOf(text, code)
    .filter(({ specifier }) => /^(?:node:)?timers(?:\/promises)?$/.test(specifier))
    .map(({ line }) => line)
    .filter((line) => {
      const upToIt = code.split("\n", line).join("\n");
      return timerNames.test(upToIt.slice(upToIt.lastIndexOf("import")));
    });
}

/** Returns whether the loop at `start` only polls for a condition. */
function isPolling(code: string, start: number): boolean {
  const open = code.indexOf("(", start);
  const close = findClosingBracket(code, open);
  const head = code.slice(open + 1, close);
  const isFor = code.startsWith("for", start);
  if (isFor && (!head.includes(";") || counting.test(head))) return false;
  if (/\b(?:Date|performance)\.now\(\)/.test(head)) return true;
  const statements = bodyAt(code, close + 1)
    .split(";")
    .map((statement) => statement.trim())
    .filter((statement) => statement !== "");
  if (statements.length === 0) return /\bawait\b/.test(head);
  // A loop that waits and also does work is a load generator, unless its body exits on a condition.
  const leaves = statements.some((statement) => /^if \(.*\) (?:return|break)\b/s.test(statement));
  const idles = statements.filter((statement) => idling.test(statement));
  return idles.length === statements.length || (leaves && idles.length > 0);
}

/** Returns the block or single statement that begins at `at`. */
function bodyAt(code: string, at: number): string {
  if (code.startsWith(" {", at)) return code.slice(at + 2, findClosingBracket(code, at + 1));
  return code.slice(at, code.indexOf(";", at));
}

/** Returns the position of the closing bracket that matches the bracket at `open`. */
function findClosingBracket(code: string, open: number): number {
  let depth = 0;
  for (let at = open; at < code.length; at++) {
    if ("({[".includes(code.charAt(at))) depth++;
    else if (")}]".includes(code.charAt(at)) && --depth === 0) return at;
  }
  return code.length;
}
