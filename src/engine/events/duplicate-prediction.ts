/**
 * Predicts the reply of EVENT.PUBLISH inside BEGIN: whether the id is a duplicate, in which case
 * COMMIT will not store the event.
 *
 * The client relies on that reply, so the transaction fails if it is no longer true at COMMIT. No
 * prediction is possible for events that the transaction has already cancelled or rescheduled;
 * their ids must turn out to be new.
 */
import { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { EventSelector } from "./events-api.ts";

export type DuplicatePrediction = "new" | "known" | "unsure";

const byTransaction = new WeakMap<object, DuplicatePredictor>();

export class DuplicatePredictor {
  readonly #published = new Set<string>();
  /** The ids, or whole topics, whose events the transaction has cancelled or rescheduled. */
  readonly #changed = new Set<string>();

  /** Returns the instance that belongs to a transaction, creating it on first use. */
  static of(transaction: object): DuplicatePredictor {
    return getOrCreate(byTransaction, transaction, () => new DuplicatePredictor());
  }

  /** Records a publish and predicts its result. `isKnown` is true if the id is already stored. */
  published(topic: string, id: string, isKnown: boolean): DuplicatePrediction {
    const name = nameOf(topic, id);
    const isOwn = this.#published.has(name);
    this.#published.add(name);
    if (this.#changed.has(name) || this.#changed.has(nameOf(topic))) return "unsure";
    return isOwn || isKnown ? "known" : "new";
  }

  /** Records that the transaction cancels or reschedules the selected events. */
  changed({ topic, ids }: EventSelector): void {
    if (ids === undefined) this.#changed.add(nameOf(topic));
    else for (const id of ids) this.#changed.add(nameOf(topic, id));
  }
}

/**
 * Throws at COMMIT if the earlier reply to EVENT.PUBLISH was wrong about whether the id is a
 * duplicate.
 */
export function checkDuplicatePrediction(
  expected: DuplicatePrediction,
  isDuplicate: boolean,
  { topic, id }: { readonly topic: string; readonly id: string },
): void {
  if (isDuplicate === (expected === "known")) return;
  if (expected === "unsure") {
    const state = "nothing was written. Publish it with REPLACE, or leave it out";
    const text = `Event ${id} of topic ${topic} exists already: ${state}`;
    throw new CronosError("ALREADY_EXISTS", text, { details: { word: "DUPLICATE" } });
  }
  const name = `event ${id} of topic ${topic}`;
  throw new CronosError("CONFLICT", `Modified by another transaction: ${name}`, {
    details: { name },
  });
}

function nameOf(topic: string, id?: string): string {
  return JSON.stringify([topic, id]);
}
