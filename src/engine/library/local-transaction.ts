/**
 * Implements async transactions for an embedded database. Calls run one at a time, as they do on a
 * remote transaction's stream, because a session has one current namespace and a document call may
 * take several ticks of the event loop.
 */
import { CronosError } from "../../base/errors.ts";
import { pacerOf } from "../../ports/call-pacer.ts";
import type { Clock } from "../../ports/clock.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { BucketCallExecutor } from "../documents/library/bucket-call-executor.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { keyOperations, orderedMapOperations } from "../operations/key-operations.ts";
import { createApiFromOperations, createMethodInvoker } from "../operations/operation.ts";
import type { OperationRunner } from "../operations/operation.ts";
import type {
  AsyncTransactionWithoutJobs,
  RemoteTransactionEvents,
} from "./async-transaction-api.ts";
import type {
  AsyncTransactionForms,
  TransactionProvider,
  TransactionTracker,
  UncheckedTransactionApi,
} from "./async-transaction.ts";
import {
  createAsyncTransactionForms,
  createArgumentCheckedTransaction,
  transactionEndedError,
} from "./async-transaction.ts";
import { isDeferredOperation } from "./atomic/bound-call.ts";
import { AtomicCallSequence } from "./atomic/call-sequence.ts";
import { StepwiseAtomicConnection } from "./atomic/stepwise-connection.ts";
import { copyArguments } from "./copy-arguments.ts";
import { TransactionCallTracker } from "./transaction-call-tracker.ts";
import type { LibrarySession } from "./library-session.ts";
import type { LibraryProtectedAttempt } from "./protected-attempt.ts";
import type {
  AttemptPauses,
  TransactionAttempt,
  TransactionConnection,
} from "./run-transaction.ts";
import type { CommandItemLimitOptions } from "../operations/item-limit.ts";

/** A short transaction does not pause, because others would conflict with it or wait for it. */
const UNPACED_CALLS = 16;

interface Target {
  readonly conversation: LibrarySession;
  readonly namespace: string;
  readonly enqueue: <T>(name: string, call: () => T | Promise<T>) => Promise<T>;
}

export interface LibrarySessionFactory extends CommandItemLimitOptions {
  converse(): LibrarySession;
}

export function createLocalTransactionForms(
  db: LibrarySessionFactory,
  clock: Clock,
  track: TransactionTracker,
): AsyncTransactionForms {
  const open = <Tx>(connect: (session: LibrarySession) => TransactionConnection<Tx>) => {
    return (): TransactionProvider<Tx> => {
      const session = db.converse();
      const connection = connect(session);
      return { connected: async () => connection, close: () => session.close() };
    };
  };
  const interactive = (session: LibrarySession) => new LocalConnection(session, clock, db);
  const atomic = (session: LibrarySession) => {
    return new StepwiseAtomicConnection(interactive(session), new AtomicCallSequence(session));
  };
  return createAsyncTransactionForms(
    { interactive: open(interactive), atomic: open(atomic) },
    track,
    () => new Promise((resolve) => clock.afterPromises(resolve)),
  );
}

export class LocalConnection implements TransactionConnection<AsyncTransactionWithoutJobs> {
  readonly isLost = false;
  readonly #session: LibrarySession;
  readonly #clock: Clock;
  readonly #limit: CommandItemLimitOptions;
  #lastCall: Promise<unknown> = Promise.resolve();
  #protected: LibraryProtectedAttempt | undefined;
  #isRetry = false;
  #isShortRetry = false;

  constructor(session: LibrarySession, clock: Clock, limit: CommandItemLimitOptions) {
    this.#session = session;
    this.#clock = clock;
    this.#limit = limit;
  }

  lend(
    tracksCalls = true,
    pauses?: AttemptPauses,
  ): TransactionAttempt<AsyncTransactionWithoutJobs> {
    const calls = tracksCalls ? new TransactionCallTracker() : undefined;
    let isOver = false;
    let count = 0;
    // Open pauses would cause the same conflict again, and make the commits that wait for the
    // retry's priority conflict too. A short retry does not pause, and needs no protection.
    const isProtected = pauses === "protected" || (pauses === "open" && this.#isRetry);
    const attempt = isProtected ? this.#session.protect(pauses === "open") : undefined;
    this.#isRetry = true;
    this.#protected = attempt;
    this.#isShortRetry = pauses === "open";
    const pacer = attempt ?? (pauses === "open" ? pacerOf(this.#clock) : undefined);
    const enqueue: Target["enqueue"] = (name, call) => {
      if (isOver) return Promise.reject(transactionEndedError(name));
      if (pacer !== undefined && ++count > UNPACED_CALLS) {
        this.#isShortRetry = false;
        this.#lastCall = this.#lastCall.then(() => pacer.pause());
      }
      return this.#enqueue(() => {
        const active = this.#protection;
        const result = active === undefined ? call() : active.call(call);
        const mayHaveRead = result instanceof Promise && !isDeferredOperation(name);
        return mayHaveRead ? this.#session.consistent(result) : result;
      });
    };
    const target = (namespace: string = globalNamespace.name): Target => {
      return { conversation: this.#session, namespace, enqueue };
    };
    const data: UncheckedTransactionApi = {
      now: this.#clock.now(),
      commandItemsMax: this.#limit.commandItemsMax,
      events: (namespace) => queuedEvents(target(namespace)),
      keys: (namespace) => queuedKeys(target(namespace)),
      zmap: (namespace) => queuedMap(target(namespace)),
      documents: (namespace) => queuedDocuments(target(namespace)),
      writeSeries: (request) => {
        return enqueue("series.write", () => this.#session.writeSeries(request));
      },
    };
    const lent = createArgumentCheckedTransaction(data, calls);
    attempt?.lentAs(lent);
    return {
      lent,
      allDone: async () => calls?.allDone(),
      end: () => void (isOver = true),
    };
  }

  begin(isExclusive: boolean, pauses?: AttemptPauses): Promise<void> {
    return this.#session.begin(isExclusive, undefined, { isProtected: pauses === "protected" });
  }

  /**
   * Commits without storing a token for outcome lookups, since an in-process reply cannot be lost.
   */
  commit(): Promise<void> {
    const commit = () => this.#session.commit();
    const committed = this.#enqueue(() => this.#protection?.commit(commit) ?? commit());
    return pacerOf(this.#clock).paced(committed);
  }

  async rollback(): Promise<boolean> {
    await this.#enqueue(() => {
      this.#protected?.end();
      return this.#session.rollback();
    });
    return true;
  }

  /** A retry with few calls can still have paused in its calls outside of `tx`. */
  get #protection(): LibraryProtectedAttempt | undefined {
    const attempt = this.#protected;
    return this.#isShortRetry && attempt?.delaysWriters !== true ? undefined : attempt;
  }

  #enqueue<T>(call: () => T | Promise<T>): Promise<T> {
    const result = this.#lastCall.then(call);
    this.#lastCall = result.catch(() => {});
    return result;
  }
}

function queued(model: "keys" | "zmap", name: string): OperationRunner<Target> {
  const call = createMethodInvoker(`${model}.${name}`);
  return (target, given) => {
    const args = copyArguments(given);
    const run = (): unknown => call(target.conversation.namespace(target.namespace), args);
    if (name !== "scan") return target.enqueue(`${model}.${name}`, run);
    return queuedItems(target, "keys.scan", run as () => AsyncIterator<Buffer>);
  };
}

const queuedKeys = createApiFromOperations<KeysApi, Target>(keyOperations, (name) =>
  queued("keys", name),
);
const queuedMap = createApiFromOperations<ZMapApi, Target>(orderedMapOperations, (name) =>
  queued("zmap", name),
);

function queuedDocuments(target: Target): BucketCallExecutor {
  const source = (): BucketCallExecutor => target.conversation.documentsIn(target.namespace);
  return {
    call: (call) => target.enqueue(`bucket.${call.operation}`, () => source().call(call)),
    read: (call) => queuedItems(target, `bucket.${call.operation}`, () => source().read(call)),
    watch: () => {
      throw new CronosError("INVALID_ARGUMENT", "Buckets cannot be watched in a transaction");
    },
  };
}

async function* queuedItems<T>(
  { enqueue }: Target,
  name: string,
  open: () => AsyncIterator<T>,
): AsyncGenerator<T, undefined> {
  let items: AsyncIterator<T> | undefined;
  try {
    for (;;) {
      const next = await enqueue(name, () => (items ??= open()).next());
      if (next.done === true) return undefined;
      yield next.value;
    }
  } finally {
    await items?.return?.();
  }
}

function queuedEvents({ conversation, namespace, enqueue }: Target): RemoteTransactionEvents {
  const events = conversation.eventsIn(namespace);
  const queue = <Name extends keyof RemoteTransactionEvents>(name: Name) => {
    return async (...given: Parameters<RemoteTransactionEvents[Name]>): Promise<void> => {
      // The arguments of a batch, like a run's command, are built by the library itself.
      const args = name === "startBatch" ? given : copyArguments(given);
      await enqueue(`events.${name}`, () => Reflect.apply(events[name], events, args));
    };
  };
  return {
    publish: queue("publish"),
    startBatch: queue("startBatch"),
    cancel: queue("cancel"),
    reschedule: queue("reschedule"),
    ack: queue("ack"),
    nack: queue("nack"),
    postpone: queue("postpone"),
    changeRun: (command) => enqueue("events.changeRun", () => events.changeRun(command)),
  };
}
