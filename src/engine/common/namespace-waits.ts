/**
 * Ends polls, watches and waits for results when the path under which they began no longer leads to
 * their namespace. The process that has resolved the path ends them, because other shards know only
 * the id. Change feeds can be resumed, so they end at a marker in their log instead.
 *
 * Subscriptions are left out, because released programs would exit on the unhandled rejection of a
 * worker that ends. See events/replaced-namespace.ts.
 */
import { isCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { noSuchNamespaceError } from "../../models/namespaces/namespace-error.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

/** The path that a caller has named. */
export interface WaitScope {
  /** Resolves the path in the newest state, or throws NOT_FOUND. */
  readonly namespaceId: () => number;
  /** It is undefined if the namespace was given by its id, which a move does not change. */
  readonly path?: string | undefined;
}

interface Poll<T> {
  readonly taken: Promise<readonly T[]>;
  cancel(): void;
}

interface WaitOptions {
  readonly waitMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

type EndWait = (error: CronosError) => void;

/** The waits that have resolved the same path to the same namespace. */
interface WaitsAtPath {
  readonly path: string;
  readonly id: number;
  readonly resolve: () => number;
  readonly ends: Set<EndWait>;
}

export class NamespaceWaits {
  readonly #clock: SchedulerClock;
  readonly #byPath = new Map<string, WaitsAtPath>();
  #isChecking = false;
  /** Whether paths have changed since the running check began. */
  #isOutdated = false;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  /**
   * Ends, in slices, the waits whose namespace was moved or removed. `durable` rejects if the newest
   * writes are lost.
   */
  endDisplaced(durable: () => Promise<void>): void {
    if (this.#byPath.size === 0) return;
    this.#isOutdated = true;
    if (!this.#isChecking) void this.#check(durable);
  }

  async #check(durable: () => Promise<void>): Promise<void> {
    this.#isChecking = true;
    while (this.#isOutdated) {
      await nextUpkeepSlice(this.#clock, "ending waits in moved namespaces");
      this.#isOutdated = false;
      const all = Array.from(this.#byPath.values());
      const errors = await runInSlices(mapInSteps(all, displacementOf), this.#clock);
      if (errors.every((error) => error === undefined)) continue;
      const isDurable = await durable().then(
        () => true,
        () => false,
      );
      // Lost writes cause another round.
      if (isDurable) await runInSlices(endInSteps(all, errors), this.#clock);
    }
    this.#isChecking = false;
  }

  /** Registers a wait until the returned function is called. */
  add({ path, namespaceId: resolve }: WaitScope, end: EndWait): () => void {
    if (path === undefined) return () => {};
    const id = resolve();
    const key = `${id} ${path}`;
    const create = (): WaitsAtPath => ({ path, id, resolve, ends: new Set() });
    const { ends } = getOrCreate(this.#byPath, key, create);
    ends.add(end);
    return () => {
      ends.delete(end);
      if (this.#byPath.get(key)?.ends.size === 0) this.#byPath.delete(key);
    };
  }

  /** Makes a poll reject if its namespace is moved or removed before it has taken events. */
  poll<T>(scope: WaitScope, poll: Poll<T>): Poll<T> {
    if (scope.path === undefined) return poll;
    let failure: CronosError | undefined;
    const remove = this.add(scope, (error) => {
      failure = error;
      poll.cancel();
    });
    const taken = poll.taken.finally(remove).then((deliveries) => {
      if (failure !== undefined && deliveries.length === 0) throw failure;
      return deliveries;
    });
    return { taken, cancel: () => poll.cancel() };
  }

  /** Runs a wait for a result or output, and aborts it if its namespace is moved or removed. */
  async wait<T, Options extends WaitOptions>(
    scope: WaitScope,
    options: Options,
    run: (options: Options & WaitOptions) => Promise<T>,
  ): Promise<T> {
    const { waitMs = 0, signal } = options;
    if (scope.path === undefined || waitMs === 0 || signal?.aborted === true) return run(options);
    const controller = new AbortController();
    const remove = this.add(scope, (error) => controller.abort(error));
    const abort = (): void => controller.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    try {
      return await run({ ...options, signal: controller.signal });
    } finally {
      remove();
      signal?.removeEventListener("abort", abort);
    }
  }
}

function* endInSteps(
  all: readonly WaitsAtPath[],
  errors: readonly (CronosError | undefined)[],
): Steps<void> {
  for (const [at, { ends }] of all.entries()) {
    const error = errors[at];
    if (error === undefined) continue;
    for (const end of ends) {
      end(error);
      yield;
    }
  }
}

function displacementOf({ path, id, resolve }: WaitsAtPath): CronosError | undefined {
  try {
    return resolve() === id ? undefined : noSuchNamespaceError(path);
  } catch (error) {
    // Any other error, such as that of a closing database, says nothing about the namespace.
    return isCronosError(error, "NOT_FOUND") ? error : undefined;
  }
}
