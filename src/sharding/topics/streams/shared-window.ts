/**
 * Tracks the deliveries that a consumer of a divided topic has from all shards. Each shard assumes
 * that it has all of the consumer's credits and handlers, so this class divides them among the
 * shards.
 */

interface Held {
  shard: number;
  readonly events: number;
  /**
   * Whether the delivery was passed to the consumer. Otherwise it is still queued in this process.
   */
  isPassed: boolean;
}

export class SharedCreditWindow {
  readonly #credits: number;
  readonly #handlers: number;
  /** The unacknowledged deliveries by id, in the order in which the consumer gets them. */
  readonly #held = new Map<string, Held>();
  #passedEvents = 0;

  constructor({ credits, handlers }: { readonly credits: number; readonly handlers: number }) {
    this.#credits = credits;
    this.#handlers = handlers;
  }

  get ids(): readonly string[] {
    return [...this.#held.keys()];
  }

  get isFull(): boolean {
    return this.#passedEvents >= this.#credits;
  }

  /** Adds a delivery. A delivery that is already known keeps its position. */
  add(id: string, shard: number, events: number): void {
    const known = this.#held.get(id);
    if (known === undefined) this.#held.set(id, { shard, events, isPassed: false });
    else known.shard = shard;
  }

  /**
   * Marks a delivery as passed to the consumer. Returns false if the consumer lacks the credits.
   */
  pass(id: string, { isForced } = { isForced: false }): boolean {
    const held = this.#held.get(id);
    if (held === undefined || held.isPassed) return true;
    if (!isForced && this.#passedEvents + held.events > this.#credits) return false;
    this.#passedEvents += held.events;
    return (held.isPassed = true);
  }

  remove(id: string): void {
    const held = this.#held.get(id);
    if (held?.isPassed === true) this.#passedEvents -= held.events;
    this.#held.delete(id);
  }

  /** Removes all of the shard's deliveries except `ids`. */
  keep(shard: number, ids: readonly string[]): void {
    const kept = new Set(ids);
    for (const [id, held] of this.#held) if (held.shard === shard && !kept.has(id)) this.remove(id);
  }

  /**
   * Returns how many of the consumer's handlers the shard must treat as busy with other work, so
   * that it runs acknowledgement timeouts only for deliveries that a handler has started.
   * `occupied` is the number still busy with revoked deliveries.
   */
  occupiedFor(shard: number, occupied: number): number {
    let free = this.#handlers - occupied;
    let own = 0;
    for (const held of this.#held.values()) {
      if (free <= 0 || !held.isPassed) return this.#handlers - own;
      free--;
      if (held.shard === shard) own++;
    }
    return this.#handlers - own - Math.max(0, free);
  }
}
