/**
 * What the consumer of a divided topic has from all shards. Each shard takes it to have its credits
 * and its handlers for that shard alone; this shares them out.
 */

interface Held {
  shard: number;
  readonly events: number;
  /** False: it waits here. */
  isPassed: boolean;
}

export class SharedWindow {
  readonly #credits: number;
  readonly #handlers: number;
  /** By the id of the delivery, in the order in which the consumer gets them. */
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

  /** One that is known keeps its turn. */
  add(id: string, shard: number, events: number): void {
    const known = this.#held.get(id);
    if (known === undefined) this.#held.set(id, { shard, events, isPassed: false });
    else known.shard = shard;
  }

  /** False: the consumer has no credits for it now. */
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

  /** Of what has come from the shard, only these are left. */
  keep(shard: number, ids: readonly string[]): void {
    const kept = new Set(ids);
    for (const [id, held] of this.#held) if (held.shard === shard && !kept.has(id)) this.remove(id);
  }

  /**
   * How many handlers are not to be had for events of the shard; `occupied` work on revoked ones.
   * So the time to acknowledge runs only for what a handler has.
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
