/**
 * Polls the other shards, so that the meta shard can report without waiting whether they accept
 * writes.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Timer } from "../../ports/clock.ts";
import type { LocalShardServices } from "./local-shard.ts";

const POLL_MS = 1_000;
const SILENT_MS_MAX = 5_000;

interface Calls {
  notWritable(): string | undefined;
}

export class ShardHealthMonitor {
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * Each shard's last reply: the reason why it refuses writes, or undefined. `#requestedAt` has the
   * start time of each unanswered poll.
   */
  readonly #replies = new Map<number, string | undefined>();
  readonly #requestedAt = new Map<number, number>();
  #timer: Timer | undefined;

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("health", {
      notWritable: () => own.shard.cause?.message,
    });
    if (own.links.own === META_SHARD) this.#poll();
  }

  /** A description of the first unhealthy shard, if there is one. */
  get problem(): string | undefined {
    const { routes, links, clock } = this.#own;
    for (const shard of routes.map.shards.filter((each) => each !== META_SHARD)) {
      if (links.linkToken(shard) === undefined) return `Shard ${shard} is not running`;
      const silentMs = clock.monotonic() - (this.#requestedAt.get(shard) ?? Infinity);
      if (silentMs > SILENT_MS_MAX) return `Shard ${shard} does not answer`;
      const answer = this.#replies.get(shard);
      if (answer !== undefined) return `Shard ${shard}: ${answer}`;
    }
    return undefined;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #poll(): void {
    const { links, clock } = this.#own;
    this.#timer = clock.after(POLL_MS, () => this.#poll());
    for (const shard of links.others.filter((each) => !this.#requestedAt.has(each))) {
      this.#requestedAt.set(shard, clock.monotonic());
      const request = this.#service.call(shard, "notWritable").catch(() => undefined);
      void request.then((answer) => {
        this.#replies.set(shard, answer);
        this.#requestedAt.delete(shard);
      });
    }
  }
}
