/**
 * Checks the rules that the formatter and the linter cannot: opening comments, vague file names,
 * banned strings, references (check-references.ts), and how tests wait (check-waits.ts). With
 * `--warnings` it also lists long source files that have no sibling test file.
 *
 * The constants below define the rules. An entry of `untested` that is no longer needed is also
 * reported as an error.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { checkReferences } from "./check-references.ts";
import { waitFaults } from "./check-waits.ts";
import { blankSource } from "./scan-source.ts";
import { isMainModule, projectRoot } from "./source-tree.ts";

/** A file with more lines of code than this, excluding comments, needs a sibling test file. */
const untestedLinesMax = 60;

/** Files and folders that are not checked, by name at any depth or by path from the root. */
const skippedNames = new Set([".git", "node_modules", "dist"]);
const skippedPaths = new Set([".tmp", "data", "LICENSE"]);

/** The extensions of the text files that are checked in addition to TypeScript files. */
const textSuffixes = [".py", ".css", ".html", ".json", ".md", ".proto", ".yml", ".yaml", ".sh"];

const vagueNames = /^(?:utils?|helpers?|common|misc)\.tsx?$/;
const sourceNames = /\.tsx?$/;

interface BannedWord {
  readonly pattern: RegExp;
  readonly insteadDo: string;
}

/** Patterns that no file may contain. They are written so that they do not match this file. */
const bannedAnywhere: readonly BannedWord[] = [
  { pattern: /(?<![\w.])\/work\//, insteadDo: "say it without this machine's paths" },
  { pattern: /\.\.\/shared(?![\w-])/, insteadDo: "the project stands alone" },
  { pattern: /"resolved":\s*"https?:/, insteadDo: "install again: .npmrc leaves it out" },
];

/**
 * The files over `untestedLinesMax` lines that need no sibling test file, each with the tests that
 * cover it. An entry that ends in "/" applies to a whole folder.
 */
const untested: Readonly<Record<string, string>> = {
  "src/engine/keys/collection-operations.ts": "test/contracts/collections.test.ts",
  "src/engine/keys/key-waits.ts": "test/contracts/collections.test.ts",
  "src/models/keys/header.ts": "every test of the keys model",
  "src/models/keys/key-types.ts": "collection.test.ts",
  "src/models/keys/salvage/": "check-collection.test.ts",
  "src/models/keys/sets/": "sets.test.ts",
  "src/models/keys/sorted/": "sorted-set.fuzz.test.ts, test/conformance/redis-sets.test.ts",
  "src/protocols/resp/commands/sets.ts": "test/conformance/redis-sets.test.ts",
  "src/protocols/resp/commands/sorted/": "test/conformance/redis-sets.test.ts",
  "src/models/keys/rows.ts": "every test of the keys model",
  "src/lua/": "Lua programs in compile.test.ts, globals.test.ts and meter.test.ts",
  "src/engine/scripts/function-library.ts": "test/conformance/redis-functions.test.ts",
  "src/engine/scripts/function-rows.ts": "protocols/resp/commands/functions.test.ts",
  "src/engine/scripts/script.ts": "scripts.test.ts",
  "src/engine/scripts/redis-library.ts": "protocols/resp/commands/scripts.test.ts",
  "src/protocols/resp/scripts/": "commands/scripts.test.ts",
  "src/server/processes/messages.ts": "test/server/handovers.test.ts, real processes",
  "src/shard/write-index.ts": "write-overlay.fuzz.test.ts",
  "src/store/memtable/": "memtable.fuzz.test.ts",
  "src/store/packed-key.ts": "memtable.fuzz.test.ts",
  "src/client/remote-acks.ts": "remote-subscription.test.ts",
  "src/cli/cluster/try-cluster.ts": "test/server/try-cluster.test.ts, real servers",
  "src/cli/transfer/read-elements.ts": "redis-types.test.ts, read-redis.test.ts",
  "src/cli/transfer/write-rdb.ts": "redis-types.test.ts, export-redis.test.ts",
  "src/cli/inspect/format-report.ts": "inspect-data.test.ts",
  "src/cli/bench/publisher.ts": "run-bench.test.ts runs every workload",
  "src/cli/bench/subscriber.ts": "run-bench.test.ts",
  "src/log/jetstream/nats-message-feed.ts": "the same file in test/contracts/, real servers",
  "src/log/jetstream/nats-shard-stream.ts": "test/contracts/jetstream-log.test.ts, real servers",
  "src/log/segments/": "one machine; log-contract.ts and segment-log.fuzz.test.ts in test/",
  "src/models/events/dedup/find-event.ts": "engine/events/event-lookup-and-change.test.ts",
  "src/models/events/changes/pending-event-editor.ts": "test/simulation/events-model.fuzz.test.ts",
  "src/models/events/changes/pending-list.ts": "engine/events/event-lookup-and-change.test.ts",
  "src/models/events/changes/pending-scan.ts": "engine/events/event-lookup-and-change.test.ts",
  "src/models/events/monitor/":
    "engine/monitor/monitoring-session.test.ts and monitoring-session.fuzz.test.ts",
  "src/models/events/history/": "engine/monitor/history.test.ts",
  "src/engine/monitor/": "as a whole, by the tests in it",
  "src/engine/parts/open-parts.ts": "a part of engine.ts",
  "src/protocols/http/monitor/": "test/http/monitor.test.ts",
  "src/models/events/replay/replay.ts": "engine/events/event-replay-service.test.ts",
  "src/models/events/replay/replay-zones.ts": "replay-window.fuzz.test.ts",
  "src/models/keys/streams/": "stream.test.ts, as a whole",
  "src/models/keys/lists/": "lists.test.ts, as a whole",
  "src/promql/": "as a whole, by the tests of parse.ts and evaluate.ts",
  "src/influxql/select/": "execute-select.test.ts and execute-select.fuzz.test.ts",
  "src/ports/simulated-file-data.ts": "a part of SimulatedDisk; simulated-disk.test.ts",
  "src/engine/documents/bindings/topic-to-bucket-writer.ts": "binding-manager.test.ts",
  "src/protocols/http/route.ts": "types; routes.test.ts asks every route",
  "src/protocols/http/routes/": "routes.test.ts asks every route",
  "src/engine/documents/library/": "test/contracts/, here and over the network",
  "src/engine/keys/zmap-scope.ts": "zmap-service.test.ts",
  "src/protocols/mongo/commands/": "test/mongo, with the official driver",
  "src/protocols/mongo/request/fields.ts": "arguments.test.ts",
  "src/protocols/mongo/client.ts": "connection.test.ts and test/mongo",
  "src/protocols/mongo/dispatch.ts": "connection.test.ts and test/mongo",
  "src/protocols/mongo/mongo-server.ts": "connection.test.ts",
  "src/protocols/mongo/cursors/change-stream.ts": "test/mongo/change-streams.test.ts",
  "src/protocols/resp/event-feeds.ts": "commands/events.test.ts",
  "src/protocols/resp/commands/arguments.ts": "test/conformance",
  "src/protocols/resp/commands/bits.ts": "test/conformance/bit-conversations.ts",
  "src/protocols/resp/commands/expiry-options.ts": "test/conformance/string-conversations.ts",
  "src/protocols/resp/commands/generic.ts": "test/conformance/key-conversations.ts",
  "src/protocols/resp/commands/hashes.ts": "test/conformance/hash-conversations.ts",
  "src/protocols/resp/commands/lcs.ts": "test/conformance/string-conversations.ts",
  "src/protocols/resp/commands/streams/": "test/conformance/redis-streams.test.ts",
  "src/protocols/resp/commands/lists.ts": "test/conformance/redis-lists.test.ts",
  "src/protocols/resp/commands/list-pops.ts": "redis-lists.test.ts and blocking.test.ts",
  "src/models/keys/rdb/rdb-input.ts": "test/conformance/redis-dump.test.ts",
  "src/models/keys/rdb/read-value.ts": "test/conformance/redis-dump.test.ts",
  "src/models/keys/rdb/restore-key.ts": "test/conformance/redis-dump.test.ts",
  "src/models/keys/rdb/write-stream.ts": "test/conformance/redis-dump.test.ts",
  "src/models/keys/sort.ts": "test/conformance/redis-sort.test.ts",
  "src/protocols/resp/commands/strings.ts": "test/conformance/string-conversations.ts",
  "src/protocols/resp/commands/namespace.ts": "test/conformance/namespace-conversations.ts",
  "src/protocols/resp/commands/zmap-numbers.ts": "test/conformance/zmap-conversations.ts",
  "src/store/merged-rows.ts": "layered-view.test.ts and runs/",
  "src/store/runs/": "run-tree.test.ts and run-tree.fuzz.test.ts, as a whole",
  "src/server/listeners.ts": "server.test.ts",
  "src/server/config/listener-settings.ts": "the rows of settings; read-settings.test.ts",
  "tools/layer-rules.ts": "a table; check-layers.test.ts runs every rule of it",
};

/** Checks the files, which are keyed by path, and returns one message per violation. */
export function checkStyle(
  texts: ReadonlyMap<string, string>,
  allowed: Readonly<Record<string, string>> = untested,
): string[] {
  const faults = [...texts].flatMap(([path, text]) => [
    ...wordFaults(path, text, bannedAnywhere),
    ...(sourceNames.test(path) ? sourceFaults(path, text) : []),
  ]);
  return [...faults, ...staleExceptions(texts, allowed)];
}

function sourceFaults(path: string, text: string): string[] {
  const faults: string[] = [];
  const name = posix.basename(path);
  if (!/^(?:#!.*\n)?\/[*/]/.test(text) && !path.endsWith(".test.ts")) {
    faults.push(`${path}: does not open with a comment`);
  }
  if (vagueNames.test(name)) faults.push(`${path}: name the file after what it holds`);
  return [...faults, ...waitFaults(path, text)];
}

function wordFaults(path: string, text: string, words: readonly BannedWord[]): string[] {
  return text.split("\n").flatMap((line, at) => {
    return words
      .filter(({ pattern }) => pattern.test(line))
      .map(({ insteadDo }) => `${path}:${at + 1}: ${JSON.stringify(line.trim())}: ${insteadDo}`);
  });
}

/** Returns a warning for each long source that has neither a test beside it nor an exception. */
export function styleWarnings(
  texts: ReadonlyMap<string, string>,
  allowed: Readonly<Record<string, string>> = untested,
): string[] {
  return sourcesWithoutTest(texts)
    .filter((path) => !Object.keys(allowed).some((entry) => covers(entry, path)))
    .map((path) => `${path}: over ${untestedLinesMax} lines of code and no test beside it`);
}

function staleExceptions(
  texts: ReadonlyMap<string, string>,
  allowed: Readonly<Record<string, string>>,
): string[] {
  const missing = sourcesWithoutTest(texts);
  return Object.keys(allowed)
    .filter((entry) => !missing.some((path) => covers(entry, path)))
    .map((entry) => `tools/check-style.ts: ${entry} needs no exception any more`);
}

function sourcesWithoutTest(texts: ReadonlyMap<string, string>): string[] {
  return [...texts]
    .filter(([path, text]) => needsTest(path, text) && !hasTest(path, texts))
    .map(([path]) => path);
}

/** Returns whether an entry of `untested` applies to the file. */
function covers(entry: string, path: string): boolean {
  return entry === path || (entry.endsWith("/") && path.startsWith(entry));
}

/** Returns whether the file is long enough to need a test and contains a function or a class. */
function needsTest(path: string, text: string): boolean {
  if (!/^(?:src|tools)\/.*\.ts$/.test(path) || path.endsWith(".test.ts")) return false;
  const code = blankSource(text);
  const lines = code.split("\n").filter((line) => line.trim() !== "");
  return lines.length > untestedLinesMax && /\b(?:function|class)\b/.test(code);
}

function hasTest(path: string, texts: ReadonlyMap<string, string>): boolean {
  const stem = path.slice(0, -".ts".length);
  return texts.has(`${stem}.test.ts`) || texts.has(`${stem}.fuzz.test.ts`);
}

/** Returns the path and content of each text file under `folder`. */
function projectTexts(folder: string): (readonly [string, string])[] {
  return readdirSync(join(projectRoot, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = posix.join(folder, entry.name);
    if (skippedNames.has(entry.name) || skippedPaths.has(path)) return [];
    if (entry.isDirectory()) return projectTexts(path);
    // Images are listed without content, so that links to them can be checked.
    if (path.endsWith(".png")) return [[path, ""] as const];
    const isText = sourceNames.test(path) || textSuffixes.some((suffix) => path.endsWith(suffix));
    if (!entry.isFile() || !(isText || !entry.name.includes("."))) return [];
    return [[path, readFileSync(join(projectRoot, path), "utf8")] as const];
  });
}

function main(): void {
  const texts = new Map(projectTexts("."));
  const faults = [...checkStyle(texts), ...checkReferences(texts)];
  const warnings = process.argv.includes("--warnings") ? styleWarnings(texts) : [];
  process.stdout.write([...warnings, ...faults].map((line) => `${line}\n`).join(""));
  process.stdout.write(`check-style: ${texts.size} files, ${faults.length} faults\n`);
  process.exitCode = faults.length === 0 ? 0 : 1;
}

if (isMainModule(import.meta.filename)) main();
