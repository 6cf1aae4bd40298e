/**
 * Enforces limits across processes. Each process admits requests independently, and reports its
 * usage to the others ten times a second. A limit can therefore be exceeded for that interval; a
 * rate limit compensates afterwards.
 */
import { isDeepStrictEqual } from "node:util";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { LimitName } from "../../engine/limits/limit-names.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { TokenBucketRateLimiter } from "../../engine/limits/token-bucket-rate-limiter.ts";
import type { LimitSubject } from "../../engine/limits/subject.ts";
import type { LocalShardServices } from "./local-shard.ts";

const REPORT_MS = 100;

type Held = LimitSubject["elsewhere"];
type Counts = readonly (readonly [LimitName, number])[];

/**
 * How much one process has used of the limits that apply to one `LimitSubject`. `taken` and
 * `refused` are the amounts admitted and rejected since the process's previous report.
 */
interface UsageReport extends Held {
  readonly subject: string;
  readonly taken: Counts;
  readonly refused: Counts;
}

interface Calls {
  used(uses: readonly UsageReport[]): void;
}

export class CrossProcessLimitSync {
  readonly #own: LocalShardServices;
  readonly #limits: LimitEnforcer;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * These three maps hold the usage that was already reported to, or received from, the other
   * processes.
   */
  readonly #taken = new WeakMap<TokenBucketRateLimiter, number>();
  readonly #refused = new WeakMap<LimitSubject, Map<LimitName, number>>();
  #reported = new WeakMap<LimitSubject, Held>();
  /** The last reported usage of the other processes, by process and subject. */
  readonly #held: Map<string, Held>[];
  #isScheduled = false;

  constructor(own: LocalShardServices, limits: LimitEnforcer) {
    this.#own = own;
    this.#limits = limits;
    const { links } = own;
    this.#held = createPerShardArray(() => new Map());
    this.#service = links.offer<Calls>("limits", {
      used: (from, uses) => this.#receive(from, uses),
    });
    links.onUp(() => void (this.#reported = new WeakMap()));
    links.onDown((other) => {
      const held = this.#held[other];
      for (const [name, each] of held ?? []) held?.set(name, { ...each, connections: 0 });
      this.#receive(other, []);
    });
    // Measure storage usage again when hash slots have finished moving, because data that moves
    // between shards bypasses storage accounting.
    own.routes.onChange(() => void (own.routes.map.isMoving || limits.measureAgain()));
    limits.onChange(() => {
      this.#reported = new WeakMap();
      this.#scheduleReport();
    });
    this.#scheduleReport();
  }

  #scheduleReport(): void {
    if (this.#isScheduled || !this.#limits.isOn || this.#own.links.isClosed) return;
    this.#isScheduled = true;
    this.#own.clock.after(REPORT_MS, () => {
      this.#isScheduled = false;
      if (!this.#own.links.isClosed) this.#report();
      this.#scheduleReport();
    });
  }

  #report(): void {
    const uses: UsageReport[] = [];
    for (const subject of this.#limits.subjects) {
      const storageBytes = this.#limits.storedHere(subject);
      const pendingEvents = this.#limits.pendingHere(subject);
      const held = { connections: subject.connections.size, storageBytes, pendingEvents };
      const taken = subject.rates.map(({ limit, rate }) => {
        const before = this.#taken.get(rate) ?? 0;
        this.#taken.set(rate, rate.total);
        return [limit, rate.total - before] as const;
      });
      const before = this.#refused.get(subject);
      const refused = [...subject.refused].map(([limit, count]) => {
        return [limit, count - (before?.get(limit) ?? 0)] as const;
      });
      const isSame = isDeepStrictEqual(this.#reported.get(subject), held);
      if (isSame && [...taken, ...refused].every(([, count]) => count === 0)) continue;
      this.#refused.set(subject, new Map(subject.refused));
      this.#reported.set(subject, held);
      uses.push({ subject: nameOf(subject), ...held, taken, refused });
    }
    if (uses.length === 0) return;
    for (const other of this.#own.links.others) this.#service.notify(other, "used", uses);
  }

  #receive(from: number, uses: readonly UsageReport[]): void {
    const now = this.#own.clock.monotonic();
    const byName = new Map(uses.map((use) => [use.subject, use]));
    for (const use of uses) this.#held[from]?.set(use.subject, use);
    for (const subject of this.#limits.subjects) {
      const name = nameOf(subject);
      const sum = (what: keyof Held): number => {
        return this.#held.reduce((total, held) => total + (held.get(name)?.[what] ?? 0), 0);
      };
      subject.elsewhere = {
        connections: sum("connections"),
        storageBytes: sum("storageBytes"),
        pendingEvents: sum("pendingEvents"),
      };
      const { taken = [], refused = [] } = byName.get(name) ?? {};
      for (const [limit, amount] of taken) {
        const rate = subject.rates.find((each) => each.limit === limit)?.rate;
        rate?.take(amount, now);
        if (rate !== undefined) this.#taken.set(rate, (this.#taken.get(rate) ?? 0) + amount);
      }
      const known = this.#refused.get(subject) ?? new Map<LimitName, number>();
      for (const [limit, count] of refused) {
        subject.countRefusal(limit, count);
        this.#refused.set(subject, known.set(limit, (known.get(limit) ?? 0) + count));
      }
    }
  }
}

function nameOf({ kind, name }: LimitSubject): string {
  return `${kind}:${name}`;
}
