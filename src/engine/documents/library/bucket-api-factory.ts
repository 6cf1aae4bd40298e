/** Creates the bucket objects that db.bucket() and tx.bucket() return in an embedded database. */
import { getOrCreate } from "../../../base/maps.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { CallGate } from "../../common/call-gate.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import type { Session } from "../../sessions/session.ts";
import type { DocumentService } from "../document-service.ts";
import type { BucketApi, BucketScope } from "./bucket-api.ts";
import { createBucketApi, createTransactionBucketApi } from "./bucket.ts";
import type { BucketCallExecutor } from "./bucket-call-executor.ts";
import { BucketCallGuard } from "./bucket-call-guard.ts";
import { gatedBucketCalls } from "./gated-bucket-calls.ts";
import {
  TransactionBucketCallExecutor,
  LocalBucketCallExecutor,
} from "./local-bucket-call-executor.ts";
import type { LocalBucketCallDependencies } from "./local-bucket-call-executor.ts";

export interface BucketApiFactoryDependencies extends Pick<LocalBucketCallDependencies, "writes"> {
  readonly documents: DocumentService;
  readonly openSession: () => Session;
  /** Throws if called from a transaction's function, which must not use the database directly. */
  readonly checkOutside: () => void;
}

/** The maximum number of namespaces whose sessions are cached. */
const SESSIONS_MAX = 1_000;

export class BucketApiFactory {
  readonly #deps: BucketApiFactoryDependencies;
  /** One session for each namespace, so that a program reads its own writes. */
  readonly #contexts = new Map<string, SessionCallContext>();
  readonly #guard: BucketCallGuard;

  constructor(deps: BucketApiFactoryDependencies) {
    this.#deps = deps;
    this.#guard = new BucketCallGuard(deps.checkOutside);
  }

  bucket<T extends object>(namespace: string, name: string, gate?: CallGate): BucketApi<T> {
    this.#deps.checkOutside();
    const context = getOrCreate(this.#contexts, namespace, () => {
      if (this.#contexts.size >= SESSIONS_MAX) this.#contexts.clear();
      return this.#contextIn(namespace);
    });
    const source = this.#sourceOf(context, gate);
    return createBucketApi<T>(gate === undefined ? source : gatedBucketCalls(source, gate), name);
  }

  /** Returns a document source for one client, which sees durable data and its own writes. */
  sourceIn(namespace: string, gate?: CallGate): BucketCallExecutor {
    return this.#sourceOf(this.#contextIn(namespace), gate);
  }

  /**
   * Returns a bucket in a running transaction. Throws NOT_FOUND if the namespace does not exist.
   */
  scope<T extends object>(
    tx: Transaction,
    { namespace, name }: { readonly namespace: string; readonly name: string },
  ): BucketScope<T> {
    const context = this.#contextIn(namespace);
    context.within(tx, () => void context.namespace);
    return createTransactionBucketApi<T>(
      new TransactionBucketCallExecutor({ ...this.#deps, context }, tx),
      name,
    );
  }

  /** Returns a promise if calls wait behind a long write. The timeout is in real time. */
  drained(timeoutMs: number): Promise<unknown> | undefined {
    const { callOrder } = this.#deps.documents.shardParts.parts.buckets.locks;
    const drained = callOrder.drained();
    return drained && awaitWithTimeout(new RealClock(), timeoutMs, drained);
  }

  close(): void {
    this.#guard.close();
  }

  #contextIn(namespace: string): SessionCallContext {
    return this.#deps.openSession().context.inNamespace(namespace);
  }

  #sourceOf(context: SessionCallContext, gate: CallGate | undefined): BucketCallExecutor {
    const { documents, writes } = this.#deps;
    return new LocalBucketCallExecutor({ documents, writes, context, gate, use: this.#guard });
  }
}
