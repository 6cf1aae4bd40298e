/**
 * Sends the calls of atomic() to a server in one request (transaction-batches.ts has its format).
 *
 * The calls are made on an ordinary `tx`, whose requests are recorded instead of sent. They resolve
 * when the reply arrives, so arguments, results and errors are the same as in transact(). The calls
 * run one by one instead if the server is too old, or if one of them needs a reply to continue.
 */
import { must } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import { createArgumentCheckedTransaction } from "../engine/library/async-transaction.ts";
import type { TransactionProvider } from "../engine/library/async-transaction.ts";
import { errorOfCall, isDeferredOperation } from "../engine/library/atomic/bound-call.ts";
import type { AtomicAttempt, BoundCall } from "../engine/library/atomic/bound-call.ts";
import { unmetExpectationError } from "../engine/library/atomic/expectation.ts";
import { StepwiseAtomicConnection } from "../engine/library/atomic/stepwise-connection.ts";
import { needsOtherFormError, notBegunError } from "../engine/library/run-transaction.ts";
import type {
  TransactionAttempt,
  TransactionConnection,
} from "../engine/library/run-transaction.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../protocols/grpc/messages/proto-file.ts";
import { bufferOf } from "./remote-documents.ts";
import { RemoteTransactionConnection } from "./remote-transaction.ts";
import type { RemoteTransactionDependencies } from "./remote-transaction.ts";
import { isUnavailableError } from "./retries.ts";
import { createRemoteTransactionApi, requestOf } from "./transaction-requests.ts";
import type { SendRequest } from "./transaction-requests.ts";
import type { StreamLease } from "./transaction-stream-pool.ts";
import { encodeTransactionRequest } from "./transaction-stream.ts";
import type { TransactionStream, TransactResponse } from "./transaction-stream.ts";

/** After this time the client tries again, since the server may have been upgraded. */
const OLDER_SERVER_MS = 60_000;

interface RecordedRequest {
  readonly bytes: Buffer;
  readonly call: BoundCall;
  /** The position of `call` in the list. */
  readonly position: number;
  readonly resolve?: (reply: DataValueMessage) => void;
}

/** What the attempts of one atomic() share. */
interface Progress {
  /** The requests of the latest attempt. A lookup of its outcome supplies their replies. */
  requests: RecordedRequest[];
  results: Promise<unknown>[];
  hasLostStream: boolean;
  runStepwise(isServerOlder: boolean): void;
}

export class RemoteAtomicProviders {
  readonly #deps: RemoteTransactionDependencies;
  #isOlderUntil = 0;

  constructor(deps: RemoteTransactionDependencies) {
    this.#deps = deps;
  }

  open(): TransactionProvider<AtomicAttempt> {
    const deps = this.#deps;
    const lease = deps.streams.lease();
    let isStepwise = deps.clock.monotonic() < this.#isOlderUntil;
    const progress: Progress = {
      requests: [],
      results: [],
      hasLostStream: false,
      runStepwise: (isServerOlder) => {
        isStepwise = true;
        if (isServerOlder) this.#isOlderUntil = deps.clock.monotonic() + OLDER_SERVER_MS;
      },
    };
    return {
      connected: async () =>
        isStepwise
          ? new StepwiseAtomicConnection(new RemoteTransactionConnection(lease, deps))
          : new OneRequestConnection(lease, progress, deps),
      close: lease.release,
    };
  }
}

/** Serves one attempt, or one lookup of its outcome. */
class OneRequestConnection implements TransactionConnection<AtomicAttempt> {
  readonly #lease: StreamLease;
  readonly #progress: Progress;
  readonly #deps: RemoteTransactionDependencies;
  #chosen: TransactionStream | undefined;
  #isAttempt = false;
  #hasMissedServer = false;
  /** The call that is being recorded. */
  #current: Pick<RecordedRequest, "call" | "position"> | undefined;
  #onPending: (() => void) | undefined;

  constructor(lease: StreamLease, progress: Progress, deps: RemoteTransactionDependencies) {
    this.#lease = lease;
    this.#progress = progress;
    this.#deps = deps;
  }

  /** It is chosen as late as possible, because it depends on the namespace of the first call. */
  get #stream(): TransactionStream {
    return (this.#chosen ??= this.#lease.current());
  }

  get avoidsMetaShard(): boolean {
    return this.#stream.isDirect;
  }

  get isLost(): boolean {
    return this.#chosen?.isLost === true;
  }

  /**
   * If in doubt, checks that a server responds. Otherwise an outage would leave the outcome of a
   * request unknown, although it could have waited.
   */
  async begin(): Promise<void> {
    if (this.#progress.hasLostStream || !this.#deps.streams.isConnected)
      await this.#stream.request(requestOf("rollback"));
  }

  lend(): TransactionAttempt<AtomicAttempt> {
    this.#isAttempt = true;
    const answered: string[] = [];
    const api = createRemoteTransactionApi(this.#record, answered, this.#deps.clock.now());
    return {
      lent: { tx: createArgumentCheckedTransaction(api), run: (calls) => this.#run(calls) },
      allDone: async () => {},
      end: () => {},
      onCommitted: () => this.#deps.onAnswered(answered),
    };
  }

  async #run(calls: readonly BoundCall[]): Promise<() => Promise<unknown[]>> {
    const requests: RecordedRequest[] = (this.#progress.requests = []);
    const results: Promise<unknown>[] = (this.#progress.results = []);
    // The server replaces each null with a result that the client does not have yet.
    const known: unknown[] = [];
    for (const [position, call] of calls.entries()) {
      this.#current = { call, position };
      try {
        const result = call.run(known);
        results.push(result);
        const last = requests.at(-1);
        const isPending = last?.position === position && last.resolve !== undefined;
        known.push(isPending ? null : await this.#unlessPending(result));
      } catch (error) {
        this.#hasMissedServer = isCronosError(error) && isUnavailableError(error);
        throw errorOfCall(position, error);
      }
    }
    return () => Promise.all(results);
  }

  /** A call on a workflow records its request later. Returns null if its result needs the reply. */
  #unlessPending(result: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#onPending = () => resolve(null);
      result.then(resolve, reject);
    });
  }

  readonly #record: SendRequest = (request) => {
    const { call, position } = must(this.#current);
    const { requests } = this.#progress;
    const bytes = encodeTransactionRequest(request);
    this.#lease.namespace ??= request.namespace;
    const hasResult = request.hasResult === true;
    if (isDeferredOperation(request.operation) && !hasResult) {
      requests.push({ bytes, call, position });
      return Promise.resolve({});
    }
    if (hasResult) this.#onPending?.();
    if (hasResult || !call.isDeferred)
      return new Promise((resolve) => void requests.push({ bytes, call, position, resolve }));
    // A change of a run that 0.2.0 has stored reads its document first.
    this.#progress.runStepwise(false);
    return Promise.reject(needsOtherFormError());
  };

  async commit(token: string): Promise<void> {
    const stream = this.#stream;
    const progress = this.#progress;
    if (!this.#isAttempt)
      return this.#resolveAll(await stream.request(requestOf("commit", [token])));
    const args = progress.requests.flatMap(({ bytes, call }) => {
      return [bytes, call.storesResults ?? call.expectation?.encoded];
    });
    let response: TransactResponse | undefined;
    try {
      const request = requestOf("atomic", [token, ...args], this.#lease.namespace);
      response = await stream.send(encodeTransactionRequest(request));
      return this.#resolveAll(stream.valueOf(response));
    } catch (error) {
      progress.hasLostStream ||= stream.isLost;
      throw await this.#explain(error, response);
    }
  }

  async #explain(error: unknown, response: TransactResponse | undefined): Promise<unknown> {
    if (!isCronosError(error)) return error;
    if (response === undefined) return this.#stream.wasRefused ? notBegunError(error) : error;
    if (error.message === 'Call "atomic": no such operation') {
      this.#progress.runStepwise(true);
      return needsOtherFormError();
    }
    if (response["hasBegun"]?.boolean === false && error.kind === "retry")
      return notBegunError(error);
    const failed = this.#progress.requests[response["request"]?.number ?? -1];
    if (failed === undefined) return error;
    const { call, position, resolve } = failed;
    if (error.code !== "EXPECTATION_FAILED") return errorOfCall(position, error);
    resolve?.(response["result"] ?? {});
    const result = await this.#progress.results[position];
    return errorOfCall(position, unmetExpectationError(must(call.expectation), result));
  }

  #resolveAll({ bytes }: DataValueMessage): void {
    const waiting = this.#progress.requests.filter(({ resolve }) => resolve !== undefined);
    const list = bytes && messageCodecByName("DataList").deserialize(bufferOf(bytes));
    const { values = [] } = (list ?? {}) as { values?: readonly DataValueMessage[] };
    if (values.length !== waiting.length) {
      // Only a leader of an earlier release, after a failover, answers a lookup without results.
      const text = "Transaction was applied, but the server no longer has its results";
      throw new CronosError("UNAVAILABLE", text, { details: { outcome: "applied" } });
    }
    for (const [at, { resolve }] of waiting.entries()) resolve?.(must(values[at]));
  }

  /** Nothing has been sent, but calls on workflows look for a document first, and can meet an outage. */
  async rollback(): Promise<boolean> {
    if (!this.#hasMissedServer) return true;
    const isRepeated = this.#progress.hasLostStream;
    this.#progress.hasLostStream = true;
    // If the error repeats although the server responds, a shard is down. The caller must know.
    return isRepeated && new RemoteTransactionConnection(this.#lease, this.#deps).rollback();
  }
}
