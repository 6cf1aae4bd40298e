/**
 * Serves the requests of Transact that contain other requests, each an encoded DataRequest.
 *
 *   commit   token, request …
 *   atomic   token, then for each call: request, expectation
 *
 * `atomic` begins a transaction, runs the requests and commits. An expectation is nothing, or the
 * BSON of expectation.ts. On the last request it can also be true: that request saves a workflow's
 * step, whose result has a null in place of each result of the other requests.
 *
 * The response's value is an encoded DataList of these results; operations on events and series
 * have none, except for a run's command with `wantsReply`. It is also stored with the token, and a
 * lookup returns it. An error has the further fields `hasBegun`, `request` (the position of the
 * failed one) and `result` (the unexpected one).
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { CronosError } from "../../../base/errors.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { encodeBytesField } from "../../../base/protobuf.ts";
import { beginAccessRequest } from "../../../engine/auth/exclusive-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { BucketCallName } from "../../../engine/documents/library/bucket-call-executor.ts";
import { decodeBucketReply } from "../../../engine/documents/library/encoded-calls.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import {
  ATOMIC_CALLS_MAX,
  isDeferredOperation,
} from "../../../engine/library/atomic/bound-call.ts";
import { AtomicCallSequence } from "../../../engine/library/atomic/call-sequence.ts";
import { Expectation } from "../../../engine/library/atomic/expectation.ts";
import { withAtomicResults } from "../../../jobs/workflows/atomic-step.ts";
import { checkCommitToken } from "../../../models/commits/commit-tokens.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import { encodeCallReply } from "../messages/data-replies.ts";
import type { DataReply } from "../messages/data-replies.ts";
import { decodeDataValue, encodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import { decodeDataRequest } from "../messages/large-requests.ts";
import type { DataRequest, DataValueMessage } from "../messages/messages.ts";
import { messageCodecByName } from "../messages/proto-file.ts";
import { validateBsonArguments } from "./bucket-operations.ts";
import { namespaceOfRequest } from "./data-operations.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { TransactionCursorRegistry } from "./transaction-documents.ts";
import { errorFieldsOf, runTransactionRequest } from "./transaction-request.ts";
import type { OperationRequest, TransactStream } from "./transaction-request.ts";

/** The results stay on disk for as long as the token does, and no quota counts them. */
const RESULTS_BYTES_MAX = 4 * 1024 * 1024;
/** A commit never waits for its turn at the thread, so it must stay short. */
const COMMIT_REQUESTS_MAX = 256;

export async function commitWithRequests(
  stream: TransactStream,
  request: DataRequest,
): Promise<DataValue> {
  const { engine, call, conversation, cursors } = stream;
  const token = tokenOf(request);
  const requests = request.arguments.slice(1);
  cursors.close();
  if (conversation.transaction === undefined) return conversation.outcomeOf(token);
  try {
    checkCount(requests.length, COMMIT_REQUESTS_MAX);
    for (const each of requests)
      await runTransactionRequest(stream, innerRequest(each, authenticateCaller(engine, call)));
  } catch (error) {
    await conversation.rollback();
    throw error;
  }
  await conversation.commit(token);
  return undefined;
}

export function runAtomicRequest(stream: TransactStream, request: DataRequest): Promise<DataReply> {
  return new AtomicRequest(stream, request).run();
}

class AtomicRequest {
  readonly #stream: TransactStream;
  readonly #request: DataRequest;
  readonly #token: Key;
  readonly #arguments: readonly DataValueMessage[];
  readonly #sequence: AtomicCallSequence;
  /** The encoded results, each as an item of a DataList. */
  readonly #items: Buffer[] = [];
  #itemBytes = 0;
  /** Each function returns a result as the library's caller gets it. */
  readonly #results: (() => unknown)[] = [];
  #account: Account | undefined;
  #hasBegun = false;
  #running: number | undefined;
  #unexpected: DataValue;

  constructor(stream: TransactStream, request: DataRequest) {
    this.#stream = stream;
    this.#request = request;
    this.#token = tokenOf(request);
    this.#arguments = request.arguments.slice(1);
    this.#sequence = new AtomicCallSequence(stream.conversation);
    // A workflow adds the call that saves its step.
    checkCount(this.#arguments.length / 2, ATOMIC_CALLS_MAX + 1);
  }

  async run(): Promise<DataReply> {
    const { conversation, cursors } = this.#stream;
    try {
      cursors.close();
      await this.#sequence.begin(() => this.#authorize());
      this.#hasBegun = true;
      for (let position = 0; position * 2 < this.#arguments.length; position++) {
        const pause = this.#sequence.before(position);
        if (pause !== undefined) await pause;
        this.#running = position;
        await this.#runOne(position);
        this.#running = undefined;
      }
      const value = Buffer.concat(this.#items);
      await conversation.commit(this.#token, value);
      return encodeDataValue({ value });
    } catch (thrown) {
      // This also waits until the data that the error reveals is durable.
      if (conversation.transaction !== undefined) await conversation.rollback();
      const request = this.#running ?? this.#sequence.failedAtCommit;
      const result = this.#unexpected;
      return encodeDataValue({
        ...errorFieldsOf(this.#stream, thrown),
        hasBegun: this.#hasBegun,
        request,
        result,
      });
    }
  }

  /** Returns the namespace in which the transaction begins. */
  #authorize(): string {
    const { engine, call } = this.#stream;
    // The session of a cancelled call is closed, and nothing would roll its transaction back.
    if (call.cancelled) throw new CronosError("CLOSED", "Call was cancelled");
    this.#account = authenticateCaller(engine, call);
    if (this.#account !== undefined) requireAccess(this.#account, beginAccessRequest);
    return namespaceOfRequest(this.#request, this.#account);
  }

  async #runOne(position: number): Promise<void> {
    const stream = this.#stream;
    const inner = innerRequest(this.#arguments[position * 2], this.#account);
    const expectation = this.#arguments[position * 2 + 1] ?? {};
    const { operation } = inner.request;
    if (isDeferredOperation(operation)) {
      const request = expectation.boolean ? this.#withResults(inner.request) : inner.request;
      this.#sequence.attributeTo(position);
      const reply = await runTransactionRequest(stream, { ...inner, request });
      this.#sequence.attributeTo(undefined);
      if (typeof reply !== "boolean") return undefined;
      this.#results.push(() => reply);
      return this.#addItem(encodeDataValue(reply));
    }
    const reply = (await runTransactionRequest(stream, inner)) ?? undefined;
    const result = (): unknown => resultOf(operation, reply);
    const expected = expectation.bytes && new Expectation(validateBsonArguments(expectation.bytes));
    if (expected?.isMetBy(result()) === false) {
      this.#unexpected = reply;
      throw new CronosError("EXPECTATION_FAILED", `Result of ${operation} is not as expected`);
    }
    this.#results.push(result);
    return this.#addItem(await encodeCallReply(reply, stream.clock));
  }

  #addItem(reply: DataReply): void {
    const bytes = Buffer.isBuffer(reply) ? reply : messageCodecByName("DataValue").serialize(reply);
    this.#itemBytes += bytes.length;
    if (this.#itemBytes > RESULTS_BYTES_MAX) {
      const text = `Results must have at most ${RESULTS_BYTES_MAX} bytes: use transact() to read more`;
      throw new CronosError("TOO_LARGE", text);
    }
    this.#items.push(encodeBytesField(1, bytes));
  }

  #withResults(request: DataRequest): DataRequest {
    const results = this.#results.splice(0).map((result) => result());
    const text = withAtomicResults(request.arguments[0]?.text ?? "", results);
    return { ...request, arguments: [{ text }] };
  }
}

function resultOf(operation: string, reply: DataValue): unknown {
  if (!operation.startsWith("bucket.")) return reply;
  // The request has run, so its name is that of a bucket's call.
  const name = operation.slice("bucket.".length) as BucketCallName;
  return decodeBucketReply(name, reply as Buffer | undefined);
}

function tokenOf({ operation, arguments: [first = {}] }: DataRequest): Key {
  const args = new DataCallArgumentReader(operation, [decodeDataValue(first)]);
  const token = keyFromBytes(bytesOf(args.bytes(0)));
  checkCommitToken(token);
  return token;
}

function innerRequest(
  argument: DataValueMessage | undefined,
  account: Account | undefined,
): OperationRequest {
  const bytes = argument?.bytes;
  const request = bytes && tryOrUndefined(() => decodeDataRequest(asBuffer(bytes)));
  if (bytes === undefined || request === undefined)
    throw invalidArgumentError("inner request", bytes, "an encoded DataRequest");
  if (TransactionCursorRegistry.has(request.operation))
    throw invalidArgumentError("inner request", request.operation, "an operation without a cursor");
  return { request, account, bytes: bytes.length };
}

function checkCount(count: number, max: number): void {
  if (count > max) throw invalidArgumentError("number of inner requests", count, `at most ${max}`);
}
