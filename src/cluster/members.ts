/**
 * What a node knows of the others: each tells again and again how far it is. Nothing is stored,
 * and the order of writes does not depend on it. It decides who tries first to lead, how long the
 * log is kept, whom a node that joins can ask, and when a rolling upgrade is over.
 */
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Clock } from "../ports/clock.ts";
import type { ClientAddresses, NodeView } from "./cluster-view.ts";
import { defaultDeadlines } from "./deadlines.ts";

/** A node that was not heard of for so long and one timeout may be gone ... */
const SILENT_MS = 2_500;
/** ... and after so long the log is not kept for it any more. */
const KEPT_MS = 3_600_000;

/**
 * Raise this with a release that writes rows or makes calls that the previous one must not get.
 * Such features wait until no node has a lower level: see Links.olderNode.
 */
const FEATURE_LEVEL = 1;

/** What a node tells. */
export interface News {
  readonly node: string;
  /** The newest record in its rows. */
  readonly index: number;
  /** It needs the log behind this record: the newest in its base tree, or in a backup of that. */
  readonly applied: number;
  /** Its rows are of no use to others: it copies them, or has not compared them with the log. */
  readonly isJoining: boolean;
  /** It leads, or takes over. */
  readonly leads?: boolean;
  /** For people and clients: see cluster-view.ts. */
  readonly role?: NodeView["role"];
  readonly lagMs?: number;
  readonly addresses?: ClientAddresses;
  /** Its disk is. */
  readonly isFull?: boolean;
  /** The nodes whose rows it knows to differ: see replica-check.ts. */
  readonly differing?: readonly string[];
  /** Absent in release 0.1.0. */
  readonly featureLevel?: number | undefined;
}

interface Member extends News {
  readonly heardAt: number;
}

export class Members {
  readonly #clock: Clock;
  readonly #node: string;
  readonly #liveMs: number;
  readonly #members = new Map<string, Member>();
  /** Monotonic ms: when others were first known to have more. */
  #behindSince: number | undefined;
  /** The disk of this node is: another one should lead. */
  isFull = false;

  constructor(clock: Clock, node: string, timeoutMs = defaultDeadlines.timeoutMs) {
    this.#clock = clock;
    this.#node = node;
    this.#liveMs = SILENT_MS + timeoutMs;
  }

  /** Takes what another node told; what cannot be read is nobody's. */
  hear(bytes: Buffer): News | undefined {
    const news = newsOf(bytes);
    if (news === undefined || news.node === this.#node) return undefined;
    this.#members.set(news.node, { ...news, heardAt: this.#clock.monotonic() });
    return news;
  }

  /** How long this node, which is at `index`, has not had all records that others have. */
  lagMs(index: number): number {
    const now = this.#clock.monotonic();
    this.#behindSince = this.newestIndex > index ? (this.#behindSince ?? now) : undefined;
    return Math.round(now - (this.#behindSince ?? now));
  }

  /** The log is no longer kept for silent nodes, except for these. */
  forgetSilent(except: readonly string[]): void {
    for (const { node, isLive } of this.all) {
      if (!isLive && !except.includes(node)) this.#members.delete(node);
    }
  }

  /** The others that were heard of lately, the most advanced first. */
  get live(): readonly News[] {
    return this.#heardWithin(this.#liveMs).sort((a, b) => b.applied - a.applied);
  }

  /** All others that were heard of within an hour, and whether that was just now. */
  get all(): readonly (News & { readonly isLive: boolean; readonly silentMs: number })[] {
    const live = new Set<News>(this.live);
    const now = this.#clock.monotonic();
    return this.#heardWithin(KEPT_MS).map((member) => {
      return { ...member, isLive: live.has(member), silentMs: Math.round(now - member.heardAt) };
    });
  }

  /** A node of an earlier release. One that is down counts for an hour, because it may return. */
  get older(): string | undefined {
    for (const { node, heardAt, featureLevel = 0 } of this.#members.values()) {
      if (featureLevel < FEATURE_LEVEL && this.#clock.monotonic() - heardAt <= KEPT_MS) return node;
    }
    return undefined;
  }

  /** Whether the node told in the last `ms` that it leads. */
  isLeading(node: string, ms: number): boolean {
    return this.#heardWithin(ms).some((member) => member.node === node && member.leads);
  }

  /** How many others, `except` one, should lead rather than this node, which is at `index`. */
  betterThan(index: number, except?: string): number {
    return this.live.filter((other) => {
      if (other.isJoining || other.node === except) return false;
      if ((other.isFull === true) !== this.isFull) return this.isFull;
      return other.index > index || (other.index === index && other.node < this.#node);
    }).length;
  }

  /** The newest record that any node was heard to have. */
  get newestIndex(): number {
    // The rows of a node that joins may be of another history.
    const indexes = Array.from(this.#members.values(), (each) => (each.isJoining ? 0 : each.index));
    return Math.max(0, ...indexes);
  }

  /**
   * The first record that must stay in the log. What is before it is on the disks of two nodes at
   * least: who has not heard of any other, as after a start, needs all of it.
   */
  get neededFrom(): LogIndex {
    const applied = this.#heardWithin(KEPT_MS).map((member) => member.applied);
    return logIndex(applied.length === 0 ? 1 : Math.min(...applied) + 1);
  }

  /** For each other node that runs and has rows: the record after which it needs the log. */
  get appliedOfLive(): readonly number[] {
    return this.live.filter(({ isJoining }) => !isJoining).map(({ applied }) => applied);
  }

  #heardWithin(ms: number): Member[] {
    const since = this.#clock.monotonic() - ms;
    return [...this.#members.values()].filter(({ heardAt }) => heardAt >= since);
  }
}

export function encodeNews(news: News): Buffer {
  return Buffer.from(JSON.stringify({ featureLevel: FEATURE_LEVEL, ...news }));
}

function newsOf(bytes: Buffer): News | undefined {
  try {
    const { node, index, applied, isJoining, ...about } = JSON.parse(
      bytes.toString(),
    ) as Partial<News>;
    if (typeof node !== "string" || !isIndex(index) || !isIndex(applied)) return undefined;
    const leads = about.leads === true;
    return { ...about, node, index, applied, leads, isJoining: isJoining === true };
  } catch {
    return undefined;
  }
}

function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
