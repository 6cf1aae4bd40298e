/**
 * Coordinates continuous queries that may write to the same measurement. To remove outdated values,
 * a query reads target points and then replaces or deletes them. That would undo what another query
 * writes to those points in between.
 */
import type { IntoTarget } from "../../../influxql/ast.ts";

interface LockRequest {
  readonly target: IntoTarget;
  readonly isExclusive: boolean;
  readonly released: Promise<unknown>;
}

/** A first-come, first-served lock on targets. It is not reentrant. */
export class IntoTargetLock {
  /** The requests that hold the lock or wait for it. A query has at most one. */
  readonly #requests = new Set<LockRequest>();

  /** Runs work that only writes values. Such work of several queries runs concurrently. */
  shared<T>(target: IntoTarget, work: () => Promise<T>): Promise<T> {
    return this.#run(target, false, work);
  }

  /** Runs work while no other query changes the target. */
  exclusive<T>(target: IntoTarget, work: () => Promise<T>): Promise<T> {
    return this.#run(target, true, work);
  }

  #run<T>(target: IntoTarget, isExclusive: boolean, work: () => Promise<T>): Promise<T> {
    const earlier = [...this.#requests]
      .filter((other) => (isExclusive || other.isExclusive) && mayOverlap(other.target, target))
      .map(({ released }) => released);
    const result = earlier.length === 0 ? work() : Promise.all(earlier).then(work);
    const release = (): boolean => this.#requests.delete(request);
    const request: LockRequest = { target, isExclusive, released: result.then(release, release) };
    this.#requests.add(request);
    return result;
  }
}

/** Policies are not compared, because a target can name the default policy or omit it. */
function mayOverlap(a: IntoTarget, b: IntoTarget): boolean {
  const isPlain = [a, b].every(({ isSameName, splitBy }) => !isSameName && splitBy === undefined);
  return a.database === b.database && (!isPlain || a.name === b.name);
}
