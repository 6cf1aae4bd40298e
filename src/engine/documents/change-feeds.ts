/**
 * Change feeds return document changes as they become durable, starting now, at a given time or
 * after a resume token. A feed returns every change since its start, or throws
 * ChangeStreamHistoryLost.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { encodeWatchedScope } from "../../models/documents/change-scope.ts";
import type { QualifiedBucketName, WatchedScope } from "../../models/documents/change-scope.ts";
import {
  readChangesFrom,
  isDefinitionChange,
  nextChangeNumber,
  firstChangeNumberSince,
  oldestChangeNumber,
} from "../../models/documents/changes.ts";
import type { NumberedChange } from "../../models/documents/changes.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type {
  BucketDefinitionChange,
  ChangeFeed,
  DocumentChange,
  WatchRequest,
} from "./documents-api.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** The number of changes that a feed reads before it yields to the event loop. */
const STEP_CHANGES = 500;
/** A read ends when it has seen this many bytes of documents. */
const STEP_BYTES = 1024 * 1024;
/** The interval at which an open feed extends the retention of the changes that it watches. */
const RENEW_MS = 60 * 60 * 1000;

export interface ChangeFeedDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly changes: ChangeLog;
  readonly use: QueryResourceTracker;
  readonly isDiskFull: () => boolean;
}

type WantedChange = NumberedChange & { readonly kind: DocumentChange["kind"] };

/** Wakes the feeds that are waiting for changes. */
export class ChangeFeedNotifier {
  readonly #waiting = new Set<() => void>();
  #isClosed = false;

  readonly wake = (): void => {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const each of waiting) each();
  };

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Signals that no more changes will arrive. */
  close(): void {
    this.#isClosed = true;
    this.wake();
  }

  /** Calls `run` once, at the next change. Returns a function that cancels the call. */
  next(run: () => void): () => void {
    this.#waiting.add(run);
    return () => this.#waiting.delete(run);
  }
}

/**
 * Returns a resume token: the change number as 12 hexadecimal digits, followed by "00", or by "01"
 * for the invalidate event after that change.
 */
function tokenOf(number: number, isEnd = false): string {
  return `${number.toString(16).padStart(12, "0")}${isEnd ? "01" : "00"}`;
}

function numberOf(token: string): number {
  if (!/^[0-9a-f]{14}$/i.test(token)) {
    const text = `Resume token '${token.slice(0, 40)}' does not belong to this database`;
    throw mqlError("InvalidResumeToken", text);
  }
  return Number.parseInt(token.slice(0, 12), 16);
}

export function watchedScopeOf(context: SessionCallContext, request: WatchRequest): WatchedScope {
  return request.isEverywhere === true
    ? encodeWatchedScope()
    : encodeWatchedScope(context.namespaceName, request.bucket);
}

export class BucketChangeFeed implements ChangeFeed {
  readonly #deps: ChangeFeedDependencies & { readonly signal: ChangeFeedNotifier };
  readonly #context: SessionCallContext;
  readonly #request: WatchRequest;
  readonly #namespace: string;
  readonly #scope: WatchedScope;
  /** The number of the next change to read. */
  #next: number;
  /**
   * The change number at which the scope's stored history began when the feed was opened. If the
   * change log later reports a higher number that the feed has not reached, changes were lost.
   */
  readonly #since: number;
  #token: string;
  #renewedAt: number;
  /** The final invalidate event, set when the watched bucket is dropped or renamed. */
  #end: DocumentChange | undefined;
  #isEnded = false;
  #stopWaiting: (() => void) | undefined;
  #isClosed = false;

  constructor(
    deps: ChangeFeedDependencies & { readonly signal: ChangeFeedNotifier },
    context: SessionCallContext,
    request: WatchRequest & { readonly first?: number | undefined },
  ) {
    this.#deps = deps;
    this.#context = context;
    this.#request = request;
    this.#namespace = context.namespaceName;
    this.#scope = watchedScopeOf(context, request);
    const { after, first, includesPending = false } = request;
    const pending = includesPending && first === undefined ? deps.changes.pendingSince : undefined;
    const resumed = after === undefined ? undefined : numberOf(after) + 1;
    this.#renewedAt = deps.clock.monotonic();
    // Retain changes even if the start position is rejected below, so that the client's next
    // attempt finds them.
    this.#renewRetention();
    const { tip } = deps.shard;
    const kept = must(deps.changes.retainedHistory(this.#scope));
    const isPendingKept = pending !== undefined && pending >= kept.from;
    const from = request.from ?? (isPendingKept ? pending : undefined);
    const newest = nextChangeNumber(tip);
    this.#since = kept.since;
    this.#next =
      resumed ?? (from === undefined ? (first ?? newest) : firstChangeNumberSince(tip, from));
    // Reject a start position outside the stored history. A token ahead of the newest change is
    // from another database, or from before a restore.
    const isLost =
      resumed === undefined
        ? from !== undefined && from < kept.from
        : resumed < Math.max(kept.since, oldestChangeNumber(tip)) || resumed > newest;
    if (isLost) throw historyLost();
    this.#token = after ?? tokenOf(this.#next - 1);
    deps.use.watches.add(this);
  }

  get token(): string {
    return this.#token;
  }

  /** The number of the first change that has not been read yet. */
  get nextNumber(): number {
    return this.#next;
  }

  get scope(): WatchedScope {
    return this.#scope;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  async next(count: number, waitMs: number): Promise<readonly DocumentChange[]> {
    const { clock } = this.#deps;
    const deadline = clock.monotonic() + waitMs;
    for (;;) {
      if (this.#isClosed || this.#deps.signal.isClosed) {
        throw new CronosError("CLOSED", "The change feed was closed");
      }
      if (clock.monotonic() - this.#renewedAt >= RENEW_MS) this.#renewRetention();
      const found = this.#read(count);
      if (found.length > 0 || this.#isEnded) return found;
      const left = deadline - clock.monotonic();
      if (this.#hasMore()) await nextSlice(clock);
      else if (left <= 0) return [];
      else await this.#wait(Math.min(left, RENEW_MS));
    }
  }

  close(): void {
    this.#deps.use.watches.delete(this);
    this.#isClosed = true;
    this.#stopWaiting?.();
  }

  #renewRetention(): void {
    const { changes, clock, isDiskFull } = this.#deps;
    this.#renewedAt = clock.monotonic();
    const options = { storesRecent: !isDiskFull() };
    this.#context.writeApart((tx) => changes.watch(tx, this.#scope, options));
  }

  #hasMore(): boolean {
    return this.#next < nextChangeNumber(this.#deps.shard.current);
  }

  #read(count: number): readonly DocumentChange[] {
    const found: DocumentChange[] = [];
    if (this.#end !== undefined) {
      found.push(this.#end);
      this.#token = this.#end.token;
      this.#end = undefined;
      this.#isEnded = true;
      return found;
    }
    const view = this.#deps.shard.current;
    const since =
      this.#deps.changes.retainedHistory(this.#scope)?.since ?? Number.POSITIVE_INFINITY;
    if (since > Math.max(this.#since, this.#next) || this.#next < oldestChangeNumber(view))
      throw historyLost();
    let steps = 0;
    let bytes = 0;
    for (const change of readChangesFrom(view, this.#next)) {
      this.#next = change.number + 1;
      this.#token = tokenOf(change.number);
      if (this.#isWanted(change)) {
        found.push(documentChange(change));
        if (this.#endsWith(change)) break;
      }
      bytes += (change.before?.length ?? 0) + (change.after?.length ?? 0);
      if (found.length >= count || ++steps === STEP_CHANGES || bytes >= STEP_BYTES) break;
    }
    return found;
  }

  #isWanted(change: NumberedChange): change is WantedChange {
    const { kind, namespace, bucket, to, time } = change;
    const { after, from = time } = this.#request;
    if (kind === "watch" || (after === undefined && time < from)) return false;
    const { isEverywhere = false, bucket: own, showsDefinitions = false } = this.#request;
    if (!showsDefinitions && isDefinitionChange(kind)) return false;
    if (isEverywhere) return true;
    const isOwn = (location: QualifiedBucketName): boolean => {
      if (location.namespace !== this.#namespace) return false;
      return own === undefined || location.bucket === own || location.bucket === "";
    };
    return isOwn({ namespace, bucket }) || (to !== undefined && isOwn(to));
  }

  /**
   * Queues the invalidate event and returns true if the change drops or renames the watched bucket
   * or namespace.
   */
  #endsWith(change: NumberedChange): boolean {
    const { kind } = change;
    const { isEverywhere = false, bucket } = this.#request;
    const isOver =
      !isEverywhere &&
      (kind === "dropDatabase" || (bucket !== undefined && (kind === "drop" || kind === "rename")));
    if (!isOver) return false;
    const { namespace, time } = change;
    const token = tokenOf(change.number, true);
    const none = { id: undefined, document: undefined, before: undefined, description: undefined };
    this.#end = { token, kind: "invalidate", namespace, bucket: "", time, ...none };
    return true;
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const { signal, clock } = this.#deps;
      const end = (): void => {
        stop();
        timer.cancel();
        this.#stopWaiting = undefined;
        resolve();
      };
      const stop = signal.next(end);
      const timer = clock.after(ms, end);
      this.#stopWaiting = end;
    });
  }
}

function documentChange({ number, after, was, is, ...change }: WantedChange): DocumentChange {
  const { id, before, description } = change;
  const definitions = { was: was && definitionOf(was), is: is && definitionOf(is) };
  const token = tokenOf(number);
  return { ...change, ...definitions, token, id, document: after, before, description };
}

function definitionOf({ settings, indexes }: Bucket): BucketDefinitionChange {
  return { options: settings, index: indexes[0] };
}

function historyLost(): Error {
  // Begin the message with MongoDB's exact sentence, which some clients look for.
  const text =
    "Resume of change stream was not possible, as the resume point may no longer be in the " +
    "oplog. The changes since then were not kept: open a new stream, then read the data again";
  return mqlError("ChangeStreamHistoryLost", text, { kind: "OUT_OF_RANGE" });
}
