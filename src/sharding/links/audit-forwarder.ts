/**
 * Moves the entries of this shard's audit log to the meta shard, where operators read them. An
 * audited call waits only for the local entry, so it does not depend on the meta shard.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { AuditLog, AuditRecord } from "../../engine/auth/audit-log.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { LocalShardServices } from "./local-shard.ts";

/** How long a listing waits for the entries of other shards. */
const CATCH_UP_MS_MAX = 1_000;

interface Calls {
  receive(entry: AuditRecord): void;
  flush(): void;
}

export class AuditForwarder {
  readonly #own: LocalShardServices;
  readonly #log: AuditLog;
  readonly #service: ShardRpcClient<Calls>;
  #sending: Promise<void> | undefined;

  constructor(own: LocalShardServices, log: AuditLog) {
    const { links, clock } = (this.#own = own);
    this.#log = log;
    this.#service = links.offer<Calls>("audit log", {
      receive: (from, entry) => log.receive(from, entry),
      flush: () => this.#flush(),
    });
    if (links.own === META_SHARD) {
      log.catchUp = () =>
        awaitWithTimeout(
          clock,
          CATCH_UP_MS_MAX,
          this.flushAll().catch(() => {}),
        );
      return;
    }
    log.onRecorded = () => void this.#flush();
    links.onUp((other) => void (other === META_SHARD && this.#flush()));
  }

  /** Resolves when the linked shards have sent their entries. Runs on the meta shard. */
  async flushAll(): Promise<void> {
    const { links } = this.#own;
    const senders = links.others.filter((shard) => links.shardSupports(shard, "eventCallsAtHome"));
    await allSettledOrThrow(senders.map((shard) => this.#service.call(shard, "flush")));
  }

  async #flush(): Promise<void> {
    while (this.#next() !== undefined) {
      await (this.#sending ??= this.#own.tasks
        .retryUntilDone("Sending the audit log", () => this.#sendNext())
        .finally(() => (this.#sending = undefined)));
    }
  }

  #next(): AuditRecord | undefined {
    const { links } = this.#own;
    const isLinked = !links.isClosed && links.linkToken(META_SHARD) !== undefined;
    return isLinked && links.shardSupports(META_SHARD, "eventCallsAtHome")
      ? this.#log.oldest()
      : undefined;
  }

  async #sendNext(): Promise<void> {
    const entry = this.#next();
    if (entry === undefined) return;
    await this.#service.call(META_SHARD, "receive", entry);
    await this.#log.remove(entry);
  }
}
