/**
 * What a modification does with a document. An operation cannot pause, so expressions that take
 * long are evaluated between operations; their result counts if the document is still the same.
 */
import type { Validator } from "../../models/documents/validator.ts";
import { attempt, ATTEMPT_WORK, resumed, unfinished, withPauses } from "../../mql/pauses.ts";
import type { ChangedDocument, Update } from "../../mql/update/update.ts";
import type { Selection } from "./selection.ts";
import { CONTENDED_WORK, inTurns } from "./slow-values.ts";
import type { PausingParts } from "./slow-values.ts";

/** Changes by others after which a document counts as contended. */
const UNCONTENDED_TRIES = 3;
/** Work for the expressions of one operation. */
export const PART_WORK = 4 * ATTEMPT_WORK;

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
  readonly validator?: Validator | undefined;
}

/** Without expressions and a validator, the update is applied later, as it never takes long. */
export function matchOf({ update, validator }: Rules, document: Buffer): Match {
  if (update === undefined || (!update.hasExpressions && !validator)) return { document };
  const changed = update.apply(document);
  if (changed !== undefined) validator?.prepare(changed.document, document);
  return { document, applied: { changed } };
}

type Judge<T> = (document: Buffer) => T;

export class Verdicts<T> {
  readonly #parts: PausingParts;
  readonly #deadline: number;
  #slow: { readonly document: Buffer; readonly judge: Judge<T> } | undefined;
  #known: { readonly document: Buffer; readonly verdict: T } | undefined;
  #tries = 0;

  constructor(parts: PausingParts, deadline = Number.POSITIVE_INFINITY) {
    this.#parts = parts;
    this.#deadline = deadline;
  }

  /** A document waits for finish(). */
  get isWaiting(): boolean {
    return this.#slow !== undefined;
  }

  /** `unfinished`: ask again after finish(). */
  of(document: Buffer, judge: Judge<T>): T | typeof unfinished {
    const known = this.#known;
    if (known?.document.equals(document) === true) {
      this.#tries = 0;
      return known.verdict;
    }
    const workMax = this.#tries < UNCONTENDED_TRIES ? ATTEMPT_WORK : CONTENDED_WORK;
    const verdict = withPauses(this.#parts.memory, () => attempt(judge, document, workMax));
    if (verdict === unfinished) this.#slow = { document, judge };
    else this.#tries = 0;
    return verdict;
  }

  /** Evaluates the document that waits, if there is one. `check` throws to end that. */
  async finish(check: () => void): Promise<void> {
    if (this.#slow === undefined) return;
    const { document, judge } = this.#slow;
    this.#slow = undefined;
    this.#tries++;
    const limits = { check, deadline: this.#deadline };
    const verdict = await inTurns(resumed(judge, document), this.#parts, limits);
    this.#known = { document, verdict };
  }
}
