/** Lists the runs of a workflow by id, or newest first through the indexes of states and tags. */
import { must } from "../../../base/assert.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { encodeKeyU48, KEY_U48_MAX, readKeyText, readKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../../store/tombstone-limited-scan.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { decodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import { errorOfRun } from "./end-run.ts";
import { isRunBlocked } from "./open-run.ts";
import {
  RowBudget,
  runRowKey,
  stateIndexPrefix,
  tagIndexPrefix,
  timeAndId,
  topicPartPrefix,
} from "./run-keys.ts";
import { runStates } from "../run-data/run-types.ts";
import type { RunRow, RunState } from "../run-data/run-types.ts";

const LIMIT_DEFAULT = 100;
const TIME_BYTES = 6;

/** Which runs to list. `since` is inclusive and `until` exclusive; both refer to `createdAt`. */
export interface ListRunsRequest {
  readonly topic: string;
  readonly state?: RunState | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
  readonly version?: number | undefined;
  readonly isBlocked?: boolean | undefined;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly order?: "id" | "newest" | undefined;
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
}

/** A run without its payloads. */
export interface RunInfo extends Pick<
  RunRow,
  "state" | "createdAt" | "finishedAt" | "version" | "meta" | "priority" | "key" | "stop"
> {
  readonly id: string;
  readonly error?: string | undefined;
  readonly isBlocked?: boolean | undefined;
}

/** A page of runs. It examines a limited number, so it can be short although `next` is set. */
export interface RunPage {
  readonly items: readonly RunInfo[];
  readonly next?: string | undefined;
}

/** Ends a page among many deleted rows. It has the cursor of the last one that was passed. */
interface DeletedRuns {
  readonly skippedTo: string;
}

export function infoOfRun(id: string, row: RunRow): RunInfo {
  const { state, createdAt, finishedAt, version, meta, priority, key, stop } = row;
  const derived = { error: errorOfRun(row), isBlocked: isRunBlocked(row) || undefined };
  return { id, state, createdAt, finishedAt, version, meta, priority, key, stop, ...derived };
}

/** Returns the token that continues a listing after this run. */
export function runCursor(run: Pick<RunInfo, "id" | "createdAt">, order = "id"): string {
  return order === "id" ? run.id : `${run.createdAt}:${run.id}`;
}

export function parseNewestCursor(after: string): Pick<RunInfo, "id" | "createdAt"> {
  const [, time, id] = /^(\d{1,14}):(.*)$/s.exec(after) ?? [];
  if (id !== undefined) return { createdAt: Number(time), id };
  throw invalidArgumentError("after", after, "the `next` of a page with the same order");
}

export function listRuns(view: ReadView, topicId: number, query: ListRunsRequest): RunPage {
  const { order = "id", limit = LIMIT_DEFAULT } = query;
  const budget = new RowBudget();
  const items: RunInfo[] = [];
  let next: string | undefined;
  for (const run of (order === "id" ? byId : newestFirst)(view, topicId, query)) {
    if ("skippedTo" in run) return { items, next: run.skippedTo };
    const isMatch = matches(run, query);
    if (budget.isSpent || (isMatch && items.length === limit)) return { items, next };
    if (isMatch) items.push(run);
    budget.spend(isMatch ? JSON.stringify(run).length : 0);
    next = runCursor(run, order);
  }
  return { items };
}

function matches(run: RunInfo, query: ListRunsRequest): boolean {
  const { state = run.state, version = run.version, since = 0, until = Infinity } = query;
  if (state !== run.state || version !== run.version) return false;
  if (run.createdAt < since || run.createdAt >= until) return false;
  if (query.isBlocked !== undefined && query.isBlocked !== (run.isBlocked === true)) return false;
  return Object.entries(query.meta ?? {}).every(([tag, value]) => run.meta?.[tag] === value);
}

/**
 * Yields the runs of a topic in the order of their ids. After many deleted runs, it ends early with
 * the id of one of them and no row.
 */
export function* runRowsAfter(
  view: ReadView,
  topicId: number,
  after: string | undefined,
): Iterable<readonly [id: string, row: RunRow | undefined]> {
  const prefix = topicPartPrefix(topicId, "run");
  const start = after === undefined ? prefix : `${runRowKey(topicId, after)}\0`;
  const scan = new TombstoneLimitedScan(start, prefixUpperBound(prefix));
  for (const [key, value] of scan.rows(view)) {
    yield [readKeyText(key, prefix.length).text, decodeJsonRowValue<RunRow>(value)];
  }
  if (scan.next !== undefined) yield [readKeyText(scan.next, prefix.length).text, undefined];
}

function* byId(
  view: ReadView,
  topicId: number,
  { after }: ListRunsRequest,
): Iterable<RunInfo | DeletedRuns> {
  for (const [id, row] of runRowsAfter(view, topicId, after))
    yield row === undefined ? { skippedTo: id } : infoOfRun(id, row);
}

/** Without a state or tag, this merges the indexes of all states, which saves one more index. */
function* newestFirst(
  view: ReadView,
  topicId: number,
  query: ListRunsRequest,
): Iterable<RunInfo | DeletedRuns> {
  const prefixes = indexesFor(topicId, query);
  const limit = Math.min(query.limit ?? LIMIT_DEFAULT, LIMIT_DEFAULT) + 1;
  const start = timeKey(query.since ?? 0);
  let end = timeKey(query.until ?? KEY_U48_MAX);
  if (query.after !== undefined) {
    const { createdAt, id } = parseNewestCursor(query.after);
    if (timeAndId(createdAt, id) < end) end = timeAndId(createdAt, id);
  }
  while (start < end) {
    const { entries, stop } = newestEntries(view, prefixes, { start, end, limit });
    for (const entry of entries.toReversed()) {
      const { id } = runOfEntry(entry);
      yield infoOfRun(id, must(readJsonRow<RunRow>(view, runRowKey(topicId, id))));
    }
    if (entries.length === limit) end = must(entries[0]);
    else if (stop === undefined) return;
    else return yield { skippedTo: runCursor(runOfEntry(stop), "newest") };
  }
}

/**
 * Returns the last `limit` entries of the indexes together, oldest first. If deleted rows have stopped
 * a scan, older entries than `stop` are unknown. The entry `stop` itself can be in another index.
 */
function newestEntries(
  view: ReadView,
  prefixes: readonly Key[],
  { start, end, limit }: { readonly start: Key; readonly end: Key; readonly limit: number },
): { readonly entries: Key[]; readonly stop: Key | undefined } {
  const found: Key[] = [];
  let stop = "";
  for (const prefix of prefixes) {
    const scan = new TombstoneLimitedScan(prefix + start, prefix + end, true);
    for (const [key] of scan.rows(view, limit)) found.push(key.slice(prefix.length));
    const stoppedAt = scan.stoppedAt?.slice(prefix.length) ?? "";
    if (stoppedAt > stop) stop = stoppedAt;
  }
  const entries = found
    .filter((entry) => entry >= stop)
    .toSorted()
    .slice(-limit);
  return { entries, stop: stop === "" ? undefined : stop };
}

function runOfEntry(entry: Key): Pick<RunInfo, "id" | "createdAt"> {
  return { createdAt: readKeyU48(entry, 0), id: readKeyText(entry, TIME_BYTES).text };
}

function indexesFor(topicId: number, { meta = {}, state, isBlocked }: ListRunsRequest): Key[] {
  const [tag] = Object.entries(meta);
  if (tag !== undefined) return [tagIndexPrefix(topicId, ...tag)];
  const only = isBlocked === true ? "running" : state;
  return (only === undefined ? runStates : [only]).map((each) => stateIndexPrefix(topicId, each));
}

function timeKey(time: number): Key {
  return encodeKeyU48(Math.min(Math.max(Math.ceil(time), 0), KEY_U48_MAX));
}
