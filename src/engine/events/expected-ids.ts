/**
 * The replies of EVENT.PUBLISH inside BEGIN: whether an event with the id already exists, in which
 * case COMMIT will not store the new one.
 *
 * The reply must still be true at COMMIT, or the transaction fails, because the client has relied
 * on it. For events that the transaction itself cancelled or moved before, this cannot be known;
 * their ids must then be new.
 */
import { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { EventSelector } from "./events-api.ts";

export type Expectation = "new" | "known" | "unsure";

const byTransaction = new WeakMap<object, ExpectedIds>();

export class ExpectedIds {
  readonly #published = new Set<string>();
  /** Ids, and whole topics, of which the transaction has cancelled or moved events. */
  readonly #changed = new Set<string>();

  /** The replies of one transaction. */
  static of(transaction: object): ExpectedIds {
    return getOrCreate(byTransaction, transaction, () => new ExpectedIds());
  }

  /** The transaction publishes the event; `isKnown`: there is one with its id now. */
  published(topic: string, id: string, isKnown: boolean): Expectation {
    const name = nameOf(topic, id);
    const isOwn = this.#published.has(name);
    this.#published.add(name);
    if (this.#changed.has(name) || this.#changed.has(nameOf(topic))) return "unsure";
    return isOwn || isKnown ? "known" : "new";
  }

  /** The transaction cancels or moves these. */
  changed({ topic, ids }: EventSelector): void {
    if (ids === undefined) this.#changed.add(nameOf(topic));
    else for (const id of ids) this.#changed.add(nameOf(topic, id));
  }
}

/** Throws, at COMMIT, if a reply is no longer true. */
export function checkExpected(
  expected: Expectation,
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
