/**
 * Enforces limits across processes. Each process admits requests independently, and reports its
 * usage to the others ten times a second. A limit can therefore be exceeded for that interval; a
 * rate limit compensates afterwards.
 */
import { isDeepStrictEqual } from "node:util";
import type { LinkService } from "../../cluster/links.ts";
import { createPerShard } from "../../cluster/links.ts";
import type { LimitName } from "../../engine/limits/limit-names.ts";
import type { Limits } from "../../engine/limits/limits.ts";
import type { Rate } from "../../engine/limits/rate.ts";
import type { Subject } from "../../engine/limits/subject.ts";
import type { OwnShard } from "./own-shard.ts";

const TELL_MS = 100;

type Held = Subject["elsewhere"];
type Counts = readonly (readonly [LimitName, number])[];

/** The usage report for one subject. `taken` and `refused` count from the previous report. */
interface Use extends Held {
  readonly subject: string;
  readonly taken: Counts;
  readonly refused: Counts;
}

interface Calls {
  used(uses: readonly Use[]): void;
}

export class SharedLimits {
  readonly #own: OwnShard;
  readonly #limits: Limits;
  readonly #service: LinkService<Calls>;
  /**
   * These three maps hold the usage that was already reported to, or received from, the other
   * processes.
   */
  readonly #taken = new WeakMap<Rate, number>();
  readonly #refused = new WeakMap<Subject, Map<LimitName, number>>();
  #told = new WeakMap<Subject, Held>();
  /** The last reported usage of the other processes, by process and subject. */
  readonly #held: Map<string, Held>[];
  #isPlanned = false;

  constructor(own: OwnShard, limits: Limits) {
    this.#own = own;
    this.#limits = limits;
    const { links } = own;
    this.#held = createPerShard(() => new Map());
    this.#service = links.offer<Calls>("limits", { used: (from, uses) => this.#hear(from, uses) });
    links.onUp(() => void (this.#told = new WeakMap()));
    links.onDown((other) => {
      const held = this.#held[other];
      for (const [name, each] of held ?? []) held?.set(name, { ...each, connections: 0 });
      this.#hear(other, []);
    });
    // Moves bypass storage accounting, so measure again when a move has finished.
    own.routes.onChange(() => void (own.routes.map.isMoving || limits.measureAgain()));
    limits.onChange(() => {
      this.#told = new WeakMap();
      this.#plan();
    });
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned || !this.#limits.isOn || this.#own.links.isClosed) return;
    this.#isPlanned = true;
    this.#own.clock.after(TELL_MS, () => {
      this.#isPlanned = false;
      if (!this.#own.links.isClosed) this.#tell();
      this.#plan();
    });
  }

  #tell(): void {
    const uses: Use[] = [];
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
      const isSame = isDeepStrictEqual(this.#told.get(subject), held);
      if (isSame && [...taken, ...refused].every(([, count]) => count === 0)) continue;
      this.#refused.set(subject, new Map(subject.refused));
      this.#told.set(subject, held);
      uses.push({ subject: nameOf(subject), ...held, taken, refused });
    }
    if (uses.length === 0) return;
    for (const other of this.#own.links.others) this.#service.tell(other, "used", uses);
  }

  #hear(from: number, uses: readonly Use[]): void {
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

function nameOf({ kind, name }: Subject): string {
  return `${kind}:${name}`;
}
