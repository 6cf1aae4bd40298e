/**
 * Implements the library's bucket objects. They convert plain values to and from BSON, and pass
 * each call to a local or remote `BucketCallExecutor`.
 */
import { queueSequenceEnd } from "../../common/call-sequence.ts";
import type {
  BucketApi,
  BucketScope,
  Change,
  Changes,
  Found,
  FoundInTransaction,
} from "./bucket-api.ts";
import type {
  ChangeBatch,
  SyncBucketCallExecutor,
  BucketCallExecutor,
  BucketCursorCall,
} from "./bucket-call-executor.ts";
import { bucketCallEncoders } from "./encoded-calls.ts";
import type { EncodedCall } from "./encoded-calls.ts";
import { decodeBsonToPlainObject } from "./read-plain.ts";
import { encodeArgumentsAsBson } from "./write-plain.ts";

type Encode = () => EncodedCall<unknown>;

/**
 * Has one method for each entry of `bucketCallEncoders`. The methods are on the prototype, so all
 * buckets share them.
 */
class BucketCalls {
  readonly #run: (encode: Encode) => unknown;

  constructor(run: (encode: Encode) => unknown) {
    this.#run = run;
  }

  static {
    for (const [name, encode] of Object.entries(bucketCallEncoders)) {
      const value = function (this: BucketCalls, ...args: unknown[]): unknown {
        return this.#run(() => Reflect.apply(encode, undefined, args) as EncodedCall<unknown>);
      };
      Object.defineProperty(this.prototype, name, { value, enumerable: true });
    }
  }
}

export function createBucketApi<T extends object>(
  source: BucketCallExecutor,
  bucket: string,
): BucketApi<T> {
  const calls = new BucketCalls(async (encode) => {
    const { read, ...call } = encode();
    const reply = await source.call({ ...call, bucket });
    // One fsync resumes many unrelated callers, whose next calls must not form one sequence.
    queueSequenceEnd();
    return read(reply);
  });
  const others: Pick<BucketApi<T>, "find" | "aggregate" | "watch"> = {
    find: (filter?: object, options?: object) => {
      return asyncCursor<never>(source, findCall(bucket, { filter, options }));
    },
    aggregate: (pipeline, options) =>
      asyncCursor(source, aggregateCall(bucket, { pipeline, options })),
    watch: ({ after } = {}) => changesOf<T>(source.watch(bucket, after)),
  };
  // The cast is safe because `bucketCallEncoders` is typed after the same interface.
  return Object.assign(calls, others) as unknown as BucketApi<T>;
}

export function createTransactionBucketApi<T extends object>(
  source: SyncBucketCallExecutor,
  bucket: string,
): BucketScope<T> {
  const calls = new BucketCalls((encode) => {
    const { read, ...call } = encode();
    return read(source.call({ ...call, bucket }));
  });
  const others: Pick<BucketScope<T>, "find" | "aggregate"> = {
    find: (filter?: object, options?: object) => {
      return syncCursor<never>(source, findCall(bucket, { filter, options }));
    },
    aggregate: (pipeline, options) => {
      return syncCursor(source, aggregateCall(bucket, { pipeline, options }));
    },
  };
  return Object.assign(calls, others) as unknown as BucketScope<T>;
}

function findCall(bucket: string, args: object): BucketCursorCall {
  return { bucket, operation: "find", args: encodeArgumentsAsBson("bucket.find()", args) };
}

function aggregateCall(bucket: string, args: object): BucketCursorCall {
  return {
    bucket,
    operation: "aggregate",
    args: encodeArgumentsAsBson("bucket.aggregate()", args),
  };
}

/**
 * Returns an asynchronous cursor over the call's results. The `Row` type is not checked at run
 * time.
 */
function asyncCursor<Row>(source: BucketCallExecutor, call: BucketCursorCall): Found<Row> {
  async function* read(): AsyncGenerator<Row, undefined> {
    for await (const { documents, isLast } of source.read(call)) {
      for (const document of documents) yield decodeBsonToPlainObject(document) as Row;
      if (isLast) break;
    }
  }
  const rows = read();
  const toArray = async (): Promise<Row[]> => {
    const all: Row[] = [];
    for await (const row of rows) all.push(row);
    return all;
  };
  return Object.assign(rows, { toArray });
}

function syncCursor<Row>(
  source: SyncBucketCallExecutor,
  call: BucketCursorCall,
): FoundInTransaction<Row> {
  function* read(): Generator<Row, undefined> {
    for (const { documents, isLast } of source.read(call)) {
      for (const document of documents) yield decodeBsonToPlainObject(document) as Row;
      if (isLast) break;
    }
  }
  const rows = read();
  return { [Symbol.iterator]: () => rows, toArray: () => [...rows] };
}

/**
 * Wraps change batches as a `Changes` stream. The feed opens immediately rather than at the first
 * read.
 */
function changesOf<T extends object>(batches: AsyncIterator<ChangeBatch, undefined>): Changes<T> {
  const first = batches.next();
  const opened = first.then(() => {});
  // Avoid an unhandled rejection. Reading the changes throws the same error.
  opened.catch(() => {});
  /** The unread changes of the current batch, last one first. */
  let unread: Buffer[] = [];
  let opening: typeof first | undefined = first;
  let isEnded = false;
  const readBatch = async (): Promise<void> => {
    const next = opening ?? batches.next();
    opening = undefined;
    const { done, value } = await next;
    if (done === true) isEnded = true;
    else unread = value.changes.toReversed();
  };
  // This is not a generator, because that would keep its last batch in memory while it waits.
  const read = async (): Promise<IteratorResult<Change<T>, undefined>> => {
    for (;;) {
      if (isEnded) return { done: true, value: undefined };
      const change = unread.pop();
      if (change === undefined) await readBatch();
      else return { done: false, value: decodeBsonToPlainObject(change) as unknown as Change<T> };
    }
  };
  const end = (): void => {
    isEnded = true;
    unread = [];
  };
  /** Resolves when all calls of next() so far have finished. */
  let previous: Promise<void> = Promise.resolve();
  const changes: Changes<T> = {
    opened,
    next: () => {
      const result = previous.then(read);
      previous = result.then(() => {}, end);
      return result;
    },
    return: async () => {
      // Closing the source first ends any next() that is waiting for a change.
      await batches.return?.();
      await (previous = previous.then(end));
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]: () => changes,
  };
  return changes;
}
