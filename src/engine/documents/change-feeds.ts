/**
 * Change feeds return document changes as they become durable, starting now, at a given time or
 * after a resume token. A feed returns every change since its start, or throws
 * ChangeStreamHistoryLost. After the last change of a moved or removed namespace, it throws NOT_FOUND.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { encodeWatchedScope } from "../../models/documents/change-scope.ts";
import type { QualifiedBucketName, WatchedScope } from "../../models/documents/change-scope.ts";
import {
  isDefinitionChange,
  nextChangeNumber,
  firstChangeNumberSince,
  oldestChangeNumber,
} from "../../models/documents/changes.ts";
import type { NumberedChange } from "../../models/documents/changes.ts";
import { historyMovedError } from "../../models/documents/namespace-histories.ts";
import type { ReadableLog } from "../../models/documents/namespace-histories.ts";
import type { ChangeHistoryStart } from "../../models/documents/watched-scopes.ts";
import { noSuchNamespaceError } from "../../models/namespaces/namespace-error.ts";
import { nextNamespaceId } from "../../models/namespaces/namespaces.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { ChangeFeedNotifier } from "./change-feed-notifier.ts";
import { STEP_BYTES, STEP_CHANGES } from "./change-scanner.ts";
import type { ChangeScanner, ChangeSubscription } from "./change-scanner.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type {
  BucketDefinitionChange,
  ChangeFeed,
  DocumentChange,
  WatchRequest,
} from "./documents-api.ts";
import { isOfFormerNamespace, showsDeparture } from "./former-namespaces.ts";
import type { FeedOrigin, FeedPath } from "./former-namespaces.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** Starting a read and handling its result cost about as much as this many changes. */
const READ_COST_CHANGES = 5;
/** The interval at which an open feed extends the retention of the changes that it watches. */
export const RENEW_MS = 60 * 60 * 1000;

export interface ChangeFeedDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly changes: ChangeLog;
  readonly use: QueryResourceTracker;
  readonly isDiskFull: () => boolean;
  readonly namespaceId?: ((path: string) => number | undefined) | undefined;
  /** Extends the retention in place of the feed, if other shards have to take part. */
  readonly renew?: () => void;
}

interface FeedWakers {
  readonly signal: ChangeFeedNotifier;
  readonly scanner: ChangeScanner;
}

/** The state from which a feed continues on another shard. */
export interface FeedPosition {
  readonly token: string;
  readonly since: number;
  readonly origin: FeedOrigin;
  readonly end: DocumentChange | undefined;
  readonly isEnded: boolean;
}

export interface FeedRequest extends WatchRequest {
  /** The number of the first change, unless the request has a start. */
  readonly first?: number | undefined;
  readonly position?: FeedPosition | undefined;
}

type WantedChange = NumberedChange & { readonly kind: DocumentChange["kind"] };

/**
 * Returns a resume token: the change number as 12 hexadecimal digits, followed by "00", or by "01"
 * for the invalidate event after that change. A number that a namespace's own history has assigned
 * means nothing in another log, so its token ends with the history's id.
 */
function tokenOf(log: ReadableLog, number: number, isEnd = false): string {
  const history = number < log.firstOwnNumber ? "" : log.id.toString(16).padStart(8, "0");
  return `${number.toString(16).padStart(12, "0")}${isEnd ? "01" : "00"}${history}`;
}

/** Returns Infinity for a token of another log. */
function numberOf(log: ReadableLog, token: string): number {
  if (!/^[0-9a-f]{14}(?:[0-9a-f]{8})?$/i.test(token)) {
    const text = `Resume token '${token.slice(0, 40)}' does not belong to this database`;
    throw mqlError("InvalidResumeToken", text);
  }
  const number = Number.parseInt(token.slice(0, 12), 16);
  return token.slice(14).toLowerCase() === tokenOf(log, number).slice(14) ? number : Infinity;
}

export function watchedScopeOf(context: SessionCallContext, request: WatchRequest): WatchedScope {
  return request.isEverywhere === true
    ? encodeWatchedScope()
    : encodeWatchedScope(context.namespaceName, request.bucket);
}

export class BucketChangeFeed implements ChangeFeed {
  readonly log: ReadableLog;
  readonly #deps: ChangeFeedDependencies & FeedWakers;
  readonly #context: SessionCallContext;
  readonly #request: FeedRequest;
  readonly #namespace: string;
  readonly #scope: WatchedScope;
  readonly #subscription: ChangeSubscription;
  /** The number of the next change to read or skip. */
  #next: number;
  /**
   * The change number at which the scope's stored history began when the feed was opened. If the
   * change log later reports a higher number that the feed has not reached, changes were lost.
   */
  readonly #since: number;
  readonly #path: FeedPath;
  #token: string;
  #renewedAt: number;
  /** The final invalidate event, set when the watched bucket is dropped or renamed. */
  #end: DocumentChange | undefined;
  #isEnded = false;
  /**
   * The work since the last pause. It spans calls of next(), because a caller that filters or
   * buffers the changes calls again without yielding to the event loop.
   */
  #slice = { changes: 0, bytes: 0 };
  /** The functions that end the waits of next(). */
  readonly #waits = new Set<() => void>();
  #isClosed = false;

  constructor(
    deps: ChangeFeedDependencies & FeedWakers,
    context: SessionCallContext,
    request: FeedRequest,
  ) {
    this.#deps = deps;
    this.#context = context;
    this.#request = request;
    this.#namespace = context.namespaceName;
    this.#scope = watchedScopeOf(context, request);
    const { after, position } = request;
    this.log = deps.changes.histories.logOf(deps.shard.tip, this.#scope);
    const token = position?.token ?? after;
    const resumed = token === undefined ? undefined : numberOf(this.log, token) + 1;
    const { pendingSince } = deps.changes;
    this.#renewedAt = deps.clock.monotonic();
    // Retain changes even if the start position is rejected below, so that the client's next
    // attempt finds them.
    this.#renewRetention();
    const kept = deps.changes.historyIn(deps.shard.tip, this.log.rows, this.#scope);
    if (kept === undefined || resumed === Infinity) throw historyLost();
    this.#since = position?.since ?? kept.since;
    const owner = (): number | undefined => deps.namespaceId?.(this.#namespace);
    const origin = position?.origin ?? {
      nextNumber: nextChangeNumber(deps.shard.tip, this.log.rows),
      namespaceId: owner(),
      nextNamespaceId: nextNamespaceId(deps.shard.tip),
    };
    this.#path = { name: this.#namespace, origin, owner };
    this.#next = position ? must(resumed) : this.#firstNumber(kept, resumed, pendingSince);
    this.#token = token ?? tokenOf(this.log, this.#next - 1);
    this.#end = position?.end;
    this.#isEnded = position?.isEnded ?? false;
    this.#subscription = deps.scanner.subscribe(this.log.rows, this.#scope, (below) => {
      if (this.#next < below) for (const end of this.#waits) deps.signal.wake(end);
    });
    deps.use.watches.add(this);
  }

  /** Throws if the requested start is outside the stored history. */
  #firstNumber(kept: ChangeHistoryStart, resumed?: number, pendingSince = -1): number {
    const { tip } = this.#deps.shard;
    const { rows } = this.log;
    const { first, includesPending = false } = this.#request;
    const newest = nextChangeNumber(tip, rows);
    if (resumed !== undefined) {
      // A token ahead of the newest change is from another database, or from before a restore.
      if (resumed < Math.max(kept.since, oldestChangeNumber(tip, rows)) || resumed > newest)
        throw historyLost();
      return resumed;
    }
    const isPendingKept = includesPending && first === undefined && pendingSince >= kept.from;
    const from = this.#request.from ?? (isPendingKept ? pendingSince : undefined);
    if (from === undefined) return first ?? newest;
    if (from < kept.from) throw historyLost();
    return firstChangeNumberSince(tip, from, rows);
  }

  get position(): FeedPosition {
    return {
      token: this.#token,
      since: this.#since,
      origin: this.#path.origin,
      end: this.#end,
      isEnded: this.#isEnded,
    };
  }

  get token(): string {
    return this.#token;
  }

  /** The number of the first change that the feed may still need. */
  get nextNumber(): number {
    return this.#subscription.skipFrom(this.#next);
  }

  get scope(): WatchedScope {
    return this.#scope;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  async next(count: number, waitMs: number): Promise<readonly DocumentChange[]> {
    const { clock, shard, renew } = this.#deps;
    const deadline = clock.monotonic() + waitMs;
    // Other shards acknowledge their writes before the changes are durable in a history.
    const { rows } = this.log;
    if (
      renew &&
      !this.#isClosed &&
      !this.#deps.signal.isClosed &&
      nextChangeNumber(shard.tip, rows) > nextChangeNumber(shard.durable, rows)
    )
      await shard.tipDurable().catch(() => {});
    for (;;) {
      if (this.#isClosed || this.#deps.signal.isClosed) {
        throw new CronosError("CLOSED", "The change feed was closed");
      }
      if (clock.monotonic() - this.#renewedAt >= RENEW_MS) this.#renewRetention();
      if (this.#isSliceOver && this.#hasMore()) {
        await nextSlice(clock);
        this.#slice = { changes: 0, bytes: 0 };
        continue;
      }
      const found = this.#read(count);
      if (found.length > 0 || this.#isEnded) return found;
      if (this.#hasMore()) continue;
      const left = deadline - clock.monotonic();
      if (left <= 0) return [];
      await this.#wait(Math.min(left, RENEW_MS));
      this.#slice = { changes: 0, bytes: 0 };
    }
  }

  close(): void {
    this.#deps.use.watches.delete(this);
    this.#isClosed = true;
    this.#subscription.close();
    for (const end of this.#waits) end();
  }

  #renewRetention(): void {
    const { changes, clock, isDiskFull, renew } = this.#deps;
    this.#renewedAt = clock.monotonic();
    if (renew !== undefined) return renew();
    const options = { storesRecent: !isDiskFull() };
    this.#context.writeApart((tx) => changes.watch(tx, this.#scope, options));
  }

  get #isSliceOver(): boolean {
    return this.#slice.changes >= STEP_CHANGES || this.#slice.bytes >= STEP_BYTES;
  }

  #hasMore(): boolean {
    return this.#next < nextChangeNumber(this.#deps.shard.current, this.log.rows);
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
    const { changes, shard } = this.#deps;
    const { rows, id } = this.log;
    // These checks precede the skip. The later numbers of a log that the scope has left mean nothing
    // in its new log, and a scan cannot see changes that were never stored.
    if (changes.histories.logOf(shard.tip, this.#scope).id !== id)
      throw historyMovedError(this.#namespace);
    const since = changes.historyIn(shard.tip, rows, this.#scope)?.since ?? Infinity;
    if (since > Math.max(this.#since, this.#next)) throw historyLost();
    this.#advanceTo(this.nextNumber);
    if (this.#next < oldestChangeNumber(view, rows)) throw historyLost();
    this.#slice.changes += this.#subscription.scanStep(view);
    let steps = 0;
    let bytes = 0;
    for (const change of this.#subscription.read(view, this.#next)) {
      const isWanted = this.#isWanted(change);
      const isOwnMarker = change.kind === "watch" && change.namespace === this.#namespace;
      const isChecked = this.#scope !== "" && (isWanted || isOwnMarker);
      const isFormer = isChecked && isOfFormerNamespace(change, this.#path);
      // A client that resumes was reading the former namespace, and must learn of the gap.
      if (isFormer && this.#request.after !== undefined) throw historyLost();
      if (isChecked && !isFormer && showsDeparture(change, this.#path)) {
        if (found.length > 0) break;
        throw noSuchNamespaceError(this.#namespace);
      }
      this.#advanceTo(change.number + 1);
      if (isWanted && !isFormer) {
        found.push(documentChange(change, this.#token));
        if (this.#endsWith(change)) break;
      }
      bytes += (change.before?.length ?? 0) + (change.after?.length ?? 0);
      if (++steps === STEP_CHANGES || found.length >= count || bytes >= STEP_BYTES) break;
    }
    if (this.#end === undefined) this.#advanceTo(this.nextNumber);
    this.#slice.changes += steps + READ_COST_CHANGES;
    this.#slice.bytes += bytes;
    return found;
  }

  #advanceTo(next: number): void {
    if (next === this.#next) return;
    this.#next = next;
    this.#token = tokenOf(this.log, next - 1);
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
      // As in MongoDB, the feed of a bucket gets only that bucket's drop from a "dropDatabase".
      return own === undefined || location.bucket === own;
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
    const token = tokenOf(this.log, change.number, true);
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
        this.#waits.delete(end);
        resolve();
      };
      const stop = signal.next(end);
      const timer = clock.after(ms, () => signal.timeOut(end));
      this.#waits.add(end);
    });
  }
}

function documentChange(
  {
    number: _number,
    namespaceId: _id,
    toNamespaceId: _toId,
    after,
    was,
    is,
    ...change
  }: WantedChange,
  token: string,
): DocumentChange {
  const { id, before, description } = change;
  const definitions = { was: was && definitionOf(was), is: is && definitionOf(is) };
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
