/**
 * What a modification does with a document. An operation cannot pause, so expressions that take
 * long are evaluated between operations; their result counts if the document is still the same.
 */
import { mqlError } from "../../mql/mql-error.ts";
import { attempt, resumed, unfinished, withPauses } from "../../mql/pauses.ts";
import type { SharedMemory } from "../../mql/query-context.ts";
import type { ChangedDocument, Update } from "../../mql/update/update.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Selection } from "./selection.ts";
import { SLICE_MS } from "./step-reader.ts";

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

export interface VerdictParts {
  readonly clock: Clock;
  readonly memory?: SharedMemory | undefined;
}

interface Slow {
  readonly document: Buffer;
  readonly judge: (document: Buffer) => Match | undefined;
}

export class Verdicts {
  readonly #parts: VerdictParts;
  readonly #deadline: number;
  #slow: Slow | undefined;
  #known: { readonly document: Buffer; readonly match: Match | undefined } | undefined;
  #tries = 0;

  constructor(parts: VerdictParts, deadline = Number.POSITIVE_INFINITY) {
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
    const { clock, memory } = this.#parts;
    const { document, judge } = this.#slow;
    this.#slow = undefined;
    this.#tries++;
    const steps = resumed(judge, document);
    try {
      for (let until = 0; ; ) {
        const now = clock.monotonic();
        if (now > this.#deadline) {
          throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
        }
        if (now > until) {
          await new Promise<void>((resolve) => clock.soon(resolve));
          check();
          until = clock.monotonic() + SLICE_MS;
        }
        const { done, value: match } = withPauses(memory, () => steps.next());
        if (done !== true) continue;
        this.#known = { document, match };
        return;
      }
    } finally {
      steps.return(undefined);
    }
  }
}
