/**
 * Enforces limits across processes. Each process admits requests independently, and reports its
 * usage to the others ten times a second. A limit can therefore be exceeded for that interval; a
 * rate limit compensates afterwards. With many limits, a report has only some (changed-entries.ts).
 */
import { isDeepStrictEqual } from "node:util";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { CacheUsage, KeyCache } from "../../engine/limits/key-cache.ts";
import type { LimitName, LimitSubjectKind } from "../../engine/limits/limit-names.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { TokenBucketRateLimiter } from "../../engine/limits/token-bucket-rate-limiter.ts";
import type { LimitSubject } from "../../engine/limits/subject.ts";
import type { LocalShardServices } from "./local-shard.ts";

const REPORT_MS = 100;
/** The usage of caches is repeated after this many reports, even if it has not changed. */
const REPEAT_REPORTS = 10;

type Held = LimitSubject["elsewhere"];
type Counts = readonly (readonly [LimitName, number])[];

const nothingHeld: Held = { connections: 0, storageBytes: 0, pendingEvents: 0, overdraftBytes: 0 };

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
  cached(uses: readonly (readonly [namespaceId: number, usage: CacheUsage])[]): void;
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
  #reportedCaches = new WeakMap<KeyCache, { usage: CacheUsage; report: number }>();
  /** The subjects whose `elsewhere` includes the reports that arrived before their limits did. */
  readonly #known = new WeakSet<LimitSubject>();
  /** The subjects as of the last change, to find those that a reload of many limits removes. */
  readonly #subjects: Set<LimitSubject>;
  /** The last reported usage of the other processes, by process and subject. Earlier releases omit fields. */
  readonly #held: Map<string, Partial<Held>>[];
  #isScheduled = false;
  #reports = 0;

  constructor(own: LocalShardServices, limits: LimitEnforcer) {
    this.#own = own;
    this.#limits = limits;
    this.#subjects = new Set(limits.subjects);
    const { links } = own;
    this.#held = createPerShardArray(() => new Map());
    this.#service = links.offer<Calls>("limits", {
      used: (from, uses) => this.#receive(from, uses),
      cached: (from, uses) => {
        for (const [id, usage] of uses) {
          const cache = limits.caches.active.get(id);
          cache?.elsewhere.set(from, usage);
          if (cache !== undefined) limits.caches.grown(cache, 0);
        }
      },
    });
    links.onUp((other) => {
      // The other process could not withdraw its usage meanwhile, and now reports all of it again.
      const held = this.#held[other];
      for (const name of held?.keys() ?? []) if (this.#find(name) === undefined) held?.delete(name);
      this.#reported = new WeakMap();
      this.#reportedCaches = new WeakMap();
      limits.changedSubjects.addAll();
      limits.caches.changed.addAll();
    });
    links.onDown((other) => {
      const held = this.#held[other];
      for (const [name, each] of held ?? []) held?.set(name, { ...each, connections: 0 });
      for (const subject of limits.subjects) this.#sumElsewhere(subject);
    });
    // Measure storage usage again when hash slots have finished moving, because data that moves
    // between shards bypasses storage accounting.
    own.routes.onChange(() => {
      if (own.routes.map.isMoving) return;
      limits.measureAgain();
      limits.caches.recount();
    });
    limits.onChange((changed) => {
      for (const subject of changed ?? limits.subjects) {
        this.#subjects.add(subject);
        if (!this.#known.has(subject)) this.#sumElsewhere(subject);
      }
      this.#withdrawRemoved(changed ?? [...this.#subjects]);
      // A process of an earlier release adds up the reports only when it receives one.
      this.#reported = new WeakMap();
      this.#reportedCaches = new WeakMap();
      this.#scheduleReport();
    });
    this.#scheduleReport();
  }

  #scheduleReport(): void {
    const isOn = this.#limits.isOn || this.#limits.caches.active.size > 0;
    if (this.#isScheduled || !isOn || this.#own.links.isClosed) return;
    this.#isScheduled = true;
    this.#own.clock.after(REPORT_MS, () => {
      this.#isScheduled = false;
      if (!this.#own.links.isClosed) this.#report();
      this.#scheduleReport();
    });
  }

  #reportCaches(): void {
    // A process drops the reports on a cache whose setting it has not received yet.
    const report = ++this.#reports;
    const uses = this.#limits.caches.changed.take().flatMap((cache) => {
      const usage = {
        bytes: cache.ownBytes,
        evictedKeys: cache.evictedKeys,
        overdraftBytes: cache.ownOverdraftBytes,
      };
      const last = this.#reportedCaches.get(cache);
      const isRecent = last !== undefined && report - last.report < REPEAT_REPORTS;
      if (isRecent && isDeepStrictEqual(last.usage, usage)) return [];
      this.#reportedCaches.set(cache, { usage, report });
      return [[cache.space.namespaceId, usage] as const];
    });
    if (uses.length === 0) return;
    for (const other of this.#own.links.others) this.#service.notify(other, "cached", uses);
  }

  #report(): void {
    this.#reportCaches();
    const uses: UsageReport[] = [];
    for (const subject of this.#limits.changedSubjects.take()) {
      const storageBytes = this.#limits.storedHere(subject);
      const pendingEvents = this.#limits.pendingHere(subject);
      const held = {
        connections: subject.connections.size,
        storageBytes,
        pendingEvents,
        overdraftBytes: subject.overdraft.bytes,
      };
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

  /**
   * Makes the other processes forget this one's usage of removed subjects, which would be outdated
   * if their limits were set again. Only the sender can tell which of its reports came before that.
   */
  #withdrawRemoved(subjects: readonly LimitSubject[]): void {
    const uses: UsageReport[] = [];
    for (const subject of subjects) {
      if (this.#limits.find(subject) === subject) continue;
      this.#subjects.delete(subject);
      uses.push({ subject: nameOf(subject), ...nothingHeld, taken: [], refused: [] });
    }
    if (uses.length === 0) return;
    for (const other of this.#own.links.others) this.#service.notify(other, "used", uses);
  }

  #receive(from: number, uses: readonly UsageReport[]): void {
    const now = this.#own.clock.monotonic();
    for (const use of uses) {
      this.#held[from]?.set(use.subject, use);
      const subject = this.#find(use.subject);
      if (subject === undefined) continue;
      this.#sumElsewhere(subject);
      const { taken, refused } = use;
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

  #sumElsewhere(subject: LimitSubject): void {
    const name = nameOf(subject);
    const sum = { ...nothingHeld };
    for (const [shard, bySubject] of this.#held.entries()) {
      const held = bySubject.get(name);
      if (held === undefined) continue;
      sum.connections += held.connections ?? 0;
      sum.storageBytes += held.storageBytes ?? 0;
      sum.pendingEvents += held.pendingEvents ?? 0;
      sum.overdraftBytes += held.overdraftBytes ?? 0;
      subject.storedByShard.set(shard, held.storageBytes ?? 0);
    }
    subject.elsewhere = sum;
    this.#known.add(subject);
  }

  #find(text: string): LimitSubject | undefined {
    const colon = text.indexOf(":");
    const kind = text.slice(0, colon) as LimitSubjectKind;
    return this.#limits.find({ kind, name: text.slice(colon + 1) });
  }
}

function nameOf({ kind, name }: LimitSubject): string {
  return `${kind}:${name}`;
}
