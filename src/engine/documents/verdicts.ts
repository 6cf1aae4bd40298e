/**
 * What a modification does with a document. An operation cannot pause, so expressions that take
 * long are evaluated between operations; their result counts if the document is still the same.
 */
import { attempt, resumed, unfinished, withPauses } from "../../mql/pauses.ts";
import type { ChangedDocument, Update } from "../../mql/update/update.ts";
import type { Selection } from "./selection.ts";
import { inTurns } from "./slow-values.ts";
import type { PausingParts } from "./slow-values.ts";

/** How often a document may be changed by others; then it is evaluated inside of the operation. */
const TRIES_MAX = 3;

/** A document that matches. */
export interface Match {
  readonly document: Buffer;
  /** Present if the update was applied already; undefined in it: nothing changes. */
  readonly applied?: { readonly changed: ChangedDocument | undefined };
}

export interface Rules {
  readonly selection: Selection;
  /** Absent: documents are deleted. */
  readonly update?: Update | undefined;
}

/** Operators are applied later, one document after the other, as they never take long. */
export function matchOf({ update }: Rules, document: Buffer): Match {
  if (update?.hasExpressions !== true) return { document };
  return { document, applied: { changed: update.apply(document) } };
}

interface Slow {
  readonly document: Buffer;
  readonly judge: (document: Buffer) => Match | undefined;
}

export class Verdicts {
  readonly #parts: PausingParts;
  readonly #deadline: number;
  #slow: Slow | undefined;
  #known: { readonly document: Buffer; readonly match: Match | undefined } | undefined;
  #tries = 0;

  constructor(parts: PausingParts, deadline = Number.POSITIVE_INFINITY) {
    this.#parts = parts;
    this.#deadline = deadline;
  }

  /** A document waits for finish(). */
  get isWaiting(): boolean {
    return this.#slow !== undefined;
  }

  /** Undefined: it does not match. `unfinished`: ask again after finish(). */
  of(rules: Rules, document: Buffer): Match | undefined | typeof unfinished {
    const judge = (each: Buffer): Match | undefined => {
      return rules.selection.filter.matches(each) ? matchOf(rules, each) : undefined;
    };
    const known = this.#known;
    if (known?.document.equals(document) === true) {
      this.#tries = 0;
      return known.match;
    }
    if (this.#tries === TRIES_MAX) {
      this.#tries = 0;
      return judge(document);
    }
    const match = withPauses(this.#parts.memory, () => attempt(judge, document));
    if (match === unfinished) this.#slow = { document, judge };
    return match;
  }

  /** Evaluates the document that waits, if there is one. `check` throws to end that. */
  async finish(check: () => void): Promise<void> {
    if (this.#slow === undefined) return;
    const { document, judge } = this.#slow;
    this.#slow = undefined;
    this.#tries++;
    const limits = { check, deadline: this.#deadline };
    this.#known = { document, match: await inTurns(resumed(judge, document), this.#parts, limits) };
  }
}
