/** A map keyed by label sets, whose keys count towards the memory of a scope. */
import { labelsKey } from "../labels.ts";
import type { Labels } from "../labels.ts";
import type { Scope } from "./scope.ts";

export class LabelMap<T> {
  readonly #entries = new Map<string, readonly [Labels, T]>();
  readonly #scope: Scope;
  readonly #create: () => T;

  constructor(scope: Scope, create: () => T) {
    this.#scope = scope;
    this.#create = create;
  }

  get(labels: Labels): T | undefined {
    return this.#entries.get(labelsKey(labels))?.[1];
  }

  getOrCreate(labels: Labels): T {
    const key = labelsKey(labels);
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#scope.holdLabels(labels);
      this.#entries.set(key, (entry = [labels, this.#create()]));
    }
    return entry[1];
  }

  /** Removes and yields the entries in order of creation, so that each can be freed after use. */
  *drain(): Generator<readonly [Labels, T]> {
    for (const [key, entry] of this.#entries) {
      this.#entries.delete(key);
      yield entry;
    }
  }
}
