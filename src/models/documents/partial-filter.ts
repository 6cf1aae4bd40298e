/**
 * The filter of a partial index. With many conditions it can take long even for a small document,
 * above all while its patterns are still to be compiled. Writers that can pause then evaluate it
 * before their operation.
 */
import type { BsonDocument } from "../../bson/types.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileFilterNode } from "../../mql/filter/compile-filter.ts";
import { countConditions } from "../../mql/filter/filter-node.ts";
import { compileDeferredParts } from "../../mql/filter/long-alternative.ts";
import { parseFilter } from "../../mql/filter/parse-filter.ts";
import {
  computeInSlices,
  createInterruptibleLazy,
  tryWithoutYielding,
  withYieldingEnabled,
  workBudgetExceeded,
} from "../../mql/pauses.ts";
import type { Pausable } from "../../mql/steps.ts";

/** Compiling this many patterns takes about 25 ms. */
const SLOW_CONDITIONS_MIN = 400;

/** The catalog keeps the filter's object while the rest of a bucket's definition changes. */
const compiled = new WeakMap<BsonDocument, PartialFilter>();

export class PartialFilter {
  readonly isSlow: boolean;
  readonly #collation: Collation | undefined;
  readonly #test: (document: Buffer) => boolean;
  readonly #deferredParts: (() => void)[] = [];
  #prepared: WeakMap<Buffer, boolean> | undefined;

  static of(spec: BsonDocument, collation: Collation | undefined): PartialFilter {
    const known = compiled.get(spec);
    if (known !== undefined && known.#collation === collation) return known;
    const filter = new PartialFilter(spec, collation);
    compiled.set(spec, filter);
    return filter;
  }

  private constructor(spec: BsonDocument, collation: Collation | undefined) {
    const node = parseFilter(spec);
    this.isSlow = countConditions(node) >= SLOW_CONDITIONS_MIN;
    this.#collation = collation;
    // The first request on the bucket gets here, and cannot pause. It may not even be a write.
    const deferredParts = this.isSlow ? this.#deferredParts : undefined;
    const context = { now: 0, collation, isKnownValid: this.isSlow, deferredParts };
    this.#test = compileFilterNode(node, context).matches;
  }

  /** Compiles all parts, for documents that are not known in advance. It can be interrupted. */
  readonly compileAll = createInterruptibleLazy(() => this.#compileInSteps());

  *#compileInSteps(): Pausable<PartialFilter> {
    yield* compileDeferredParts(this.#deferredParts);
    return this;
  }

  matches(document: Buffer): boolean {
    return this.#prepared?.get(document) ?? this.#test(document);
  }

  /** Precomputes matches() for this Buffer object. It can be interrupted (see mql/pauses.ts). */
  readonly prepare = (document: Buffer): void => {
    const isMatch = this.#test(document);
    (this.#prepared ??= new WeakMap()).set(document, isMatch);
  };

  /** Works like prepare(), whether or not the caller has enabled interruptions. */
  *prepareInSteps(document: Buffer): Pausable<void> {
    if (this.#prepared?.has(document) === true) return;
    const result = withYieldingEnabled(undefined, () => tryWithoutYielding(this.prepare, document));
    if (result === workBudgetExceeded) yield* computeInSlices(this.prepare, document);
    else yield;
  }
}
