/**
 * Runs the attempts of an interactive transaction on a server. The retry loop is in
 * run-transaction.ts.
 *
 * An event operation has no result and takes effect at commit. If it cannot be refused either, it
 * resolves at once and travels inside the commit, which saves its round trip.
 */
import type { AsyncTransactionWithoutJobs } from "../engine/library/async-transaction-api.ts";
import {
  createArgumentCheckedTransaction,
  transactionEndedError,
} from "../engine/library/async-transaction.ts";
import type { TransactionProvider } from "../engine/library/async-transaction.ts";
import type {
  TransactionAttempt,
  TransactionConnection,
} from "../engine/library/run-transaction.ts";
import { TransactionCallTracker } from "../engine/library/transaction-call-tracker.ts";
import type { Clock } from "../ports/clock.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import { USER_DEFAULT_NAMESPACE } from "./remote-data.ts";
import { createRemoteTransactionApi, requestOf } from "./transaction-requests.ts";
import type { SendRequest, TransactionRequest } from "./transaction-requests.ts";
import type { StreamLease, TransactionStreamPool } from "./transaction-stream-pool.ts";
import { encodeTransactionRequest } from "./transaction-stream.ts";
import type { TransactionStream } from "./transaction-stream.ts";

/** A commit with more than this would delay other clients, because it never waits for its turn. */
const DEFERRED_MAX = { count: 64, bytes: 64 * 1024 };

export interface RemoteTransactionDependencies {
  readonly streams: TransactionStreamPool;
  readonly clock: Clock;
  /** Called with the ids of the deliveries that a transaction has acked or nacked. */
  readonly onAnswered: (deliveryIds: readonly string[]) => void;
}

export function openRemoteTransactionProvider(
  deps: RemoteTransactionDependencies,
): TransactionProvider<AsyncTransactionWithoutJobs> {
  const lease = deps.streams.lease();
  return {
    connected: async () => new RemoteTransactionConnection(lease, deps),
    pipelining: () => {
      const { isConnected, isSharded } = deps.streams;
      return isConnected ? new RemoteTransactionConnection(lease, deps, isSharded) : undefined;
    },
    close: lease.release,
  };
}

/** Serves one attempt, or one lookup of a commit's outcome. */
export class RemoteTransactionConnection implements TransactionConnection<AsyncTransactionWithoutJobs> {
  readonly #lease: StreamLease;
  readonly #deps: RemoteTransactionDependencies;
  #chosen: TransactionStream | undefined;
  /** Sends a begin() that is waiting for the first call. */
  #sendBegin: (() => void) | undefined;
  /** Whether the server has promised to accept valid event operations. */
  #mayDefer = false;
  /** The namespaces that the server has accepted in this attempt. */
  readonly #namespaces = new Set([USER_DEFAULT_NAMESPACE]);
  #deferred: Buffer[] = [];
  #deferredBytes = 0;
  /** The error of an operation that has already resolved. It fails the transaction. */
  #lateFailure: unknown;

  /** With `awaitsFirstCall`, the namespace of that call decides where the transaction begins. */
  constructor(lease: StreamLease, deps: RemoteTransactionDependencies, awaitsFirstCall = false) {
    this.#lease = lease;
    this.#deps = deps;
    if (!awaitsFirstCall) this.#chosen = lease.current();
  }

  get #stream(): TransactionStream {
    return (this.#chosen ??= this.#lease.current());
  }

  get avoidsMetaShard(): boolean {
    return this.#stream.isDirect;
  }

  get isLost(): boolean {
    return this.#chosen?.isLost === true;
  }

  lend(): TransactionAttempt<AsyncTransactionWithoutJobs> {
    const operations = new TransactionCallTracker();
    const answered: string[] = [];
    let isOver = false;
    const ask: SendRequest = async (request, isChecked = false) => {
      if (isOver) throw transactionEndedError(request.operation);
      this.#lease.namespace ??= request.namespace;
      this.#sendBegin?.();
      return isChecked && this.#defer(request) ? {} : this.#request(request);
    };
    const api = createRemoteTransactionApi(ask, answered, this.#deps.clock.now());
    return {
      lent: createArgumentCheckedTransaction(api, operations),
      allDone: async () => {
        await operations.allDone();
        if (this.#lateFailure !== undefined) throw this.#lateFailure;
      },
      end: () => {
        isOver = true;
        this.#sendBegin?.();
      },
      onCommitted: () => this.#deps.onAnswered(answered),
    };
  }

  begin(isExclusive: boolean): Promise<void> {
    if (this.#chosen !== undefined) return this.#begin(isExclusive);
    return new Promise((resolve) => (this.#sendBegin = () => resolve(this.#begin(isExclusive))));
  }

  async #begin(isExclusive: boolean): Promise<void> {
    this.#sendBegin = undefined;
    const args = isExclusive ? ["exclusive"] : [];
    const reply = await this.#stream.request(requestOf("begin", args, this.#lease.namespace));
    this.#mayDefer = reply.fields?.values["defersEvents"]?.boolean === true;
  }

  async commit(token: string): Promise<void> {
    await this.#stream.request(requestOf("commit", [token, ...this.#deferred]));
  }

  async rollback(): Promise<boolean> {
    const stream = this.#stream;
    // If the connection is lost, the server rolls back by itself.
    if (!stream.isLost) await stream.request(requestOf("rollback")).catch(() => stream.close());
    return !stream.isLost;
  }

  /** Keeps a request for the commit. Returns false if it must be sent now. */
  #defer(request: TransactionRequest): boolean {
    if (!this.#mayDefer || this.isLost || !this.#namespaces.has(request.namespace)) return false;
    const bytes = encodeTransactionRequest(request);
    const isFull = this.#deferred.length === DEFERRED_MAX.count;
    if (isFull || this.#deferredBytes + bytes.length > DEFERRED_MAX.bytes) return false;
    this.#deferred.push(bytes);
    this.#deferredBytes += bytes.length;
    return true;
  }

  async #request(request: TransactionRequest): Promise<DataValueMessage> {
    // Event operations are applied in the order in which the server receives them.
    const isEvent = request.operation.startsWith("events.");
    const earlier = isEvent && this.#deferred.length > 0 ? this.#sendDeferred() : undefined;
    try {
      const reply = await this.#stream.request(request);
      this.#namespaces.add(request.namespace);
      return reply;
    } finally {
      if (earlier !== undefined) await earlier;
    }
  }

  async #sendDeferred(): Promise<void> {
    const stream = this.#stream;
    const replies = this.#deferred.map(async (bytes) => stream.valueOf(await stream.send(bytes)));
    this.#deferred = [];
    this.#deferredBytes = 0;
    await Promise.all(replies).catch((error: unknown) => (this.#lateFailure ??= error));
  }
}
