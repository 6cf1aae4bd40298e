/**
 * Implements `BucketCallExecutor` on this process's engine, for the embedded library and for remote
 * clients.
 */
import { timeStep } from "../../../ports/step-timer.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { CallGate } from "../../common/call-gate.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import { writeInTurn } from "../bucket-call-order.ts";
import type { BucketCallOrder } from "../bucket-call-order.ts";
import type { ChangeFeed, DocumentCursor, MaybePromise, WatchRequest } from "../documents-api.ts";
import { expectSync } from "../maybe-promise.ts";
import type {
  BucketCall,
  BucketCallName,
  ChangeBatch,
  DocumentBatch,
  SyncBucketCallExecutor,
  BucketCallExecutor,
  BucketCursorCall,
} from "./bucket-call-executor.ts";
import type { BucketCallGuard } from "./bucket-call-guard.ts";
import { insertInSlices } from "./large-insert.ts";
import { encodeReplyAtOnce, encodeReplyInSlices } from "./list-reply.ts";
import type { BucketReply } from "./list-reply.ts";
import { encodeChange, openCursor, runBucketCall } from "./run-call.ts";
import type { BucketCallContext } from "./run-call.ts";
import { waitInTime } from "./wait-in-time.ts";

/** The limits on the size of one batch. */
const BATCH_DOCUMENTS = 1_000;
const BATCH_BYTES = 1024 * 1024;
const BATCH_CHANGES = 100;

export interface LocalBucketCallDependencies extends BucketCallContext {
  readonly use: BucketCallGuard;
  /** Where the later calls of a client in autocommit wait. Without it, an insert never pauses. */
  readonly gate?: CallGate | undefined;
  /** Returns true if the call writes, and so is subject to the log's backpressure. */
  readonly writes: (call: BucketCall<BucketCallName> | BucketCursorCall) => boolean;
}

type LaterAnswer = Promise<BucketReply> | undefined;
type Answer = MaybePromise<BucketReply>;

export class LocalBucketCallExecutor implements BucketCallExecutor {
  readonly #deps: LocalBucketCallDependencies;
  readonly #parts;

  constructor(deps: LocalBucketCallDependencies) {
    this.#parts = deps.documents.shardParts.parts;
    // The namespace may be moved while a call waits, or is being sent to another shard.
    this.#deps = { ...deps, context: deps.context.requiringNamespace() };
  }

  async call(call: BucketCall<BucketCallName>): Promise<Buffer | undefined> {
    const { context, use } = this.#deps;
    const refused = use.refusal();
    if (refused !== undefined) return refused;
    const isWrite = this.#deps.writes(call);
    const writer = isWrite ? this.#deps.gate : undefined;
    writer?.countDocumentWrite(1);
    try {
      const delayed = isWrite ? undefined : this.#delayedWrites();
      if (delayed !== undefined) await delayed;
      const answer = await (isWrite ? this.#write(call) : this.#readOne(call));
      await context.settled();
      // This pauses last, because settled() must follow the call in the same tick.
      return encodeReplyInSlices(answer, this.#parts.clock, context.transaction);
    } catch (error) {
      await context.settled();
      throw use.errorOf(error);
    } finally {
      writer?.countDocumentWrite(-1);
    }
  }

  /** Returns a promise if the client's earlier writes wait for a transaction's pause. */
  #delayedWrites(): Promise<void> | undefined {
    const { pauses } = this.#parts.shard;
    if (this.#deps.gate?.hasDocumentWrites !== true || pauses.admitsReads) return undefined;
    // The writes continue after as many promises, which keeps the order.
    return pauses.writersResume()?.then(() => {});
  }

  get #order(): BucketCallOrder {
    return this.#parts.buckets.locks.callOrder;
  }

  #contextOf({ sequence }: BucketCall): SessionCallContext {
    const { context } = this.#deps;
    return sequence === undefined ? context : context.inSequence(sequence);
  }

  #readOne(call: BucketCall<BucketCallName>): Answer {
    const context = this.#contextOf(call);
    const run = (own: typeof call): Answer => {
      this.#seeEarlierWrites();
      return this.#run(context, own, this.#pausesIfLarge());
    };
    const busy = this.#order.gateFor(context, call.bucket, false);
    if (busy === undefined) return run(call);
    return waitInTime<BucketCallName, BucketReply>(this.#parts.clock, {
      call,
      wait: (start) => busy.pass(start),
      run: async (own) => this.#deps.use.refusal() ?? run(own),
    });
  }

  #write(call: BucketCall<BucketCallName>): Answer {
    const context = this.#contextOf(call);
    const defer = () => this.#writeLater(context, call);
    const delayed = defer() ?? this.#insertInSlices(context, call, defer);
    if (delayed !== undefined) return delayed;
    const run = (pausesIfLarge: BucketCallContext["pausesIfLarge"]): Answer => {
      return this.#holdBucket(context, call, this.#run(context, call, pausesIfLarge));
    };
    const room = context.room();
    if (room === undefined) return run(this.#pausesIfLarge());
    // Later calls pass the gate while this one waits for room, and would overtake it in a pause.
    return room.then(() => defer() ?? run(this.#pausesIfLarge() === true));
  }

  /** Returns undefined unless the write must wait for earlier calls of its sequence. */
  #writeLater(context: SessionCallContext, call: BucketCall<BucketCallName>): LaterAnswer {
    const busy = this.#order.gateFor(context, call.bucket, true);
    if (busy === undefined) return undefined;
    // createIndex() does not hold the bucket's gate, so the calls that wait there would overtake it
    // in a pause. That gate starts its calls in slices anyway.
    const mayPause = call.operation !== "createIndex";
    const run = async (own: typeof call): Promise<BucketReply> => {
      const answer =
        this.#deps.use.refusal() ??
        this.#insertInSlices(context, call) ??
        this.#run(context, own, mayPause && this.#pausesIfLarge());
      return this.#holdBucket(context, call, answer);
    };
    const wait = (start: () => Promise<BucketReply>) => writeInTurn(busy, context, start);
    return waitInTime(this.#parts.clock, { call, wait, run });
  }

  #holdBucket(
    context: SessionCallContext,
    { bucket, operation }: BucketCall,
    answer: Answer,
  ): Answer {
    // An index is built in the background. With several shards, even a small write returns a promise.
    if (operation === "createIndex" || this.#parts.buckets.router !== undefined) return answer;
    return this.#order.hold(context, bucket, answer);
  }

  #insertInSlices(
    context: SessionCallContext,
    call: BucketCall,
    defer?: () => LaterAnswer,
  ): LaterAnswer {
    const { documents, gate } = this.#deps;
    if (gate === undefined || call.operation !== "insertMany") return undefined;
    return insertInSlices({ documents, context, gate }, call, defer);
  }

  /** Each call of a remote client has a session of its own. */
  #seeEarlierWrites(): void {
    const { context, gate } = this.#deps;
    if (gate?.hasDocumentWrites === true && context.isAutocommit) context.seeNewest();
  }

  #run(
    context: SessionCallContext,
    call: BucketCall<BucketCallName>,
    pausesIfLarge: BucketCallContext["pausesIfLarge"],
  ): Answer {
    const { documents } = this.#deps;
    const run = () => runBucketCall({ documents, context, pausesIfLarge }, call);
    return this.#attempt(() => timeStep(`bucket().${call.operation}()`, run));
  }

  #attempt<T>(run: () => T): T {
    checkNamespace(this.#deps);
    const { reservations } = this.#parts.shard;
    const { refusals } = reservations;
    const answer = run();
    // Later calls must not overtake a write that waits for a reservation.
    if (reservations.refusals > refusals && answer instanceof Promise) this.#holdGate(answer);
    return answer;
  }

  /**
   * The client's gate opens only after a write that ends with `work` has released its bucket.
   * Otherwise the waiting calls on other data would overtake those on the bucket.
   */
  #holdGate(work: Promise<unknown>): void {
    const { clock } = this.#parts;
    this.#deps.gate?.hold(work.finally(() => new Promise<void>((end) => clock.afterPromises(end))));
  }

  #pausesIfLarge(): BucketCallContext["pausesIfLarge"] {
    const { context, gate } = this.#deps;
    // The calls of a transaction run one at a time.
    if (context.transaction !== undefined) return true;
    if (gate === undefined) return false;
    // With several shards, calls that are not awaited have no order, so no gate is held.
    if (this.#parts.buckets.router !== undefined) return true;
    return {
      after: (ready, call) => {
        this.#holdGate(ready);
        return ready.then((it) => this.#attempt(() => call(it)));
      },
    };
  }

  async *read(call: BucketCursorCall): AsyncGenerator<DocumentBatch, undefined> {
    const { use } = this.#deps;
    const context = this.#contextOf(call);
    const isWrite = this.#deps.writes(call);
    const delayed = this.#delayedWrites();
    if (delayed !== undefined) await delayed;
    const busy = this.#order.gateFor(context, call.bucket, isWrite);
    const inTime = (await (use.refusal() ?? (busy && this.#cursorInTurn(busy, call)))) ?? call;
    if (isWrite) await context.room();
    this.#seeEarlierWrites();
    checkNamespace(this.#deps);
    let cursor: DocumentCursor | undefined;
    try {
      const open = () => openCursor({ documents: this.#deps.documents, context }, inTime);
      const opened = await timeStep(`bucket().${call.operation}()`, open);
      cursor = this.#deps.documents.yieldingCursor(context, opened);
      while (!cursor.isExhausted) {
        const documents = copied(await cursor.next(BATCH_DOCUMENTS, BATCH_BYTES));
        await context.settled();
        if (documents.length > 0) yield { documents, isLast: cursor.isExhausted };
      }
      await context.settled();
      return undefined;
    } catch (error) {
      throw use.errorOf(error);
    } finally {
      cursor?.close();
    }
  }

  /** Resolves in the call's turn, to the call with the rest of its time limit. */
  #cursorInTurn(gate: CallGate, call: BucketCursorCall): Promise<BucketCursorCall> {
    return waitInTime<BucketCursorCall["operation"], BucketCursorCall>(this.#parts.clock, {
      call,
      wait: (start) => gate.pass(start),
      run: async (own) => this.#deps.use.refusal() ?? own,
    });
  }

  watch(bucket: string, after: string | undefined): AsyncIterator<ChangeBatch, undefined> {
    return new ChangeReader(this.#deps, { bucket, after });
  }
}

/**
 * Copies a batch that the application may read slowly or never finish. A stored document can be a
 * view of a much larger record buffer, which it would keep in memory.
 */
function copied(documents: readonly Buffer[]): readonly Buffer[] {
  if (documents.length < 2) return documents;
  const all = Buffer.concat(documents);
  let at = 0;
  return documents.map(({ length }) => all.subarray(at, (at += length)));
}

class ChangeReader implements AsyncIterator<ChangeBatch, undefined> {
  readonly #deps: LocalBucketCallDependencies;
  readonly #request: WatchRequest;
  #feed: ChangeFeed | undefined;
  #isReturned = false;

  constructor(deps: LocalBucketCallDependencies, request: WatchRequest) {
    this.#deps = deps;
    this.#request = request;
  }

  async next(): Promise<IteratorResult<ChangeBatch, undefined>> {
    if (this.#feed === undefined) return this.#open();
    const feed = this.#feed;
    try {
      while (this.#isOpen && !feed.isEnded) {
        const changes = await feed.next(BATCH_CHANGES, Number.POSITIVE_INFINITY);
        if (changes.length === 0) continue;
        return { done: false, value: { token: feed.token, changes: changes.map(encodeChange) } };
      }
    } catch (error) {
      // Rethrow only if the feed is still open. Closing the feed rejects the pending next(), which
      // just means the end of the stream.
      if (this.#isOpen) {
        this.#close();
        throw error;
      }
    }
    return this.return();
  }

  async return(): Promise<IteratorResult<ChangeBatch, undefined>> {
    this.#isReturned = true;
    this.#close();
    return { done: true, value: undefined };
  }

  async #open(): Promise<IteratorResult<ChangeBatch, undefined>> {
    const { context, use } = this.#deps;
    const refused = use.refusal();
    if (refused !== undefined) return refused;
    checkNamespace(this.#deps);
    const opening = this.#deps.documents.openFeed(context, this.#request);
    const feed = opening instanceof Promise ? await opening : opening;
    this.#feed = feed;
    use.add(feed);
    if (this.#isReturned) return this.return();
    const { token } = feed;
    await context.settled();
    return { done: false, value: { token, changes: [] } };
  }

  /**
   * Whether the feed is open. The call guard knows this, because it closes all feeds when the
   * database closes.
   */
  get #isOpen(): boolean {
    return this.#feed !== undefined && this.#deps.use.has(this.#feed);
  }

  #close(): void {
    if (this.#feed !== undefined) this.#deps.use.end(this.#feed);
  }
}

/** Runs bucket calls synchronously in a running transaction. */
export class TransactionBucketCallExecutor implements SyncBucketCallExecutor {
  readonly #target: BucketCallContext;
  readonly #tx: Transaction;

  constructor(target: BucketCallContext, tx: Transaction) {
    this.#target = target;
    this.#tx = tx;
  }

  call(call: BucketCall<BucketCallName>): Buffer | undefined {
    return encodeReplyAtOnce(this.#within(() => runBucketCall(this.#target, call)));
  }

  *read(call: BucketCursorCall): Generator<DocumentBatch, undefined> {
    const cursor = this.#within(() => openCursor(this.#target, call));
    try {
      while (!cursor.isExhausted) {
        const documents = this.#within(() => cursor.next(BATCH_DOCUMENTS, BATCH_BYTES));
        if (documents.length > 0) yield { documents, isLast: cursor.isExhausted };
      }
      return undefined;
    } finally {
      cursor.close();
    }
  }

  #within<T>(run: () => MaybePromise<T>): T {
    return this.#target.context.within(this.#tx, () => expectSync(run()));
  }
}

/** Throws NOT_FOUND if the call's namespace does not exist. Otherwise it would appear empty. */
function checkNamespace({ context }: BucketCallContext): void {
  void context.namespace;
}
