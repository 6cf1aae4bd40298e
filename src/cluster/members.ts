/**
 * Tracks the other nodes of a shard through their heartbeats, in which each node reports its
 * progress. The information is not stored, and the order of writes does not depend on it. It
 * decides which node claims the lease first, how much log is retained, where a joining node copies
 * from, when a rolling upgrade is complete, and whether the whole cluster has restarted.
 */
import { announcedCapabilities, decodeCapabilities } from "../base/capabilities.ts";
import type { Capability, ClusterCapabilities } from "../base/capabilities.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Clock } from "../ports/clock.ts";
import type { ClientAddresses, NodeView } from "./cluster-view.ts";
import { defaultClusterTimeouts } from "./deadlines.ts";

/** A node counts as down when it has sent no heartbeat for this time plus one request timeout. */
const SILENT_MS = 2_500;
/** How long the log is retained for a node that sends no heartbeats. */
const KEPT_MS = 3_600_000;

/** Release 0.2.0 disables its own features while a node does not report this level. */
const FEATURE_LEVEL = 1;

/** The heartbeat that a node periodically sends to the other nodes of its shard. */
export interface Heartbeat {
  readonly node: string;
  /** The newest record that the node has applied. */
  readonly index: number;
  /**
   * The record after which the node needs the log: its last flushed record, or the start of a
   * running backup.
   */
  readonly applied: number;
  /**
   * Whether the node's data is unusable, because it is still being copied from another node or has
   * not been verified against the log.
   */
  readonly isJoining: boolean;
  /** Whether the node is the leader or is taking over. */
  readonly leads?: boolean;
  /** See ClusterMembers.hasHadLeader. Versions up to 0.2.0 do not send it. */
  readonly hasHadLeader?: boolean;
  /** The role that is shown to operators and clients (see cluster-view.ts). */
  readonly role?: NodeView["role"];
  readonly lagMs?: number;
  readonly addresses?: ClientAddresses;
  /** Whether the node's disk is full. */
  readonly isFull?: boolean;
  /**
   * The nodes whose data the sender knows to differ from the majority's (see
   * replica-consistency-checker.ts).
   */
  readonly differing?: readonly string[];
  /** The sender's FEATURE_LEVEL. Version 0.1.0 does not send it. */
  readonly featureLevel?: number | undefined;
  /** The sender's `announcedCapabilities`. Versions up to 0.2.0 do not send them. */
  readonly capabilities?: readonly string[] | undefined;
}

interface Member extends Heartbeat {
  readonly heardAt: number;
  readonly supported: ReadonlySet<string> | undefined;
}

export class ClusterMembers implements ClusterCapabilities {
  readonly #clock: Clock;
  readonly #node: string;
  readonly #liveMs: number;
  readonly #members = new Map<string, Member>();
  /** The monotonic time since which this node has been behind another node. */
  #behindSince: number | undefined;
  /** Whether this node's disk is full, in which case other nodes are preferred as leader. */
  isFull = false;
  /**
   * Whether any node has led since all nodes were last stopped. Nodes pass this on in heartbeats, so
   * it survives a rolling restart, and distinguishes a takeover from a cluster start.
   */
  hasHadLeader = false;

  constructor(clock: Clock, node: string, timeoutMs = defaultClusterTimeouts.timeoutMs) {
    this.#clock = clock;
    this.#node = node;
    this.#liveMs = SILENT_MS + timeoutMs;
  }

  /** Records and returns a heartbeat. Malformed heartbeats and this node's own are ignored. */
  receive(bytes: Buffer): Heartbeat | undefined {
    const heartbeat = decodeHeartbeat(bytes);
    if (heartbeat === undefined || heartbeat.node === this.#node) return undefined;
    const { node, featureLevel, capabilities } = heartbeat;
    const supported = featureLevel === undefined ? undefined : decodeCapabilities(capabilities);
    this.#members.set(node, { ...heartbeat, supported, heardAt: this.#clock.monotonic() });
    this.hasHadLeader ||= heartbeat.hasHadLeader === true || heartbeat.role === "leading";
    return heartbeat;
  }

  /** Returns how long this node, which is at record `index`, has been behind another node. */
  lagMs(index: number): number {
    const now = this.#clock.monotonic();
    this.#behindSince = this.newestIndex > index ? (this.#behindSince ?? now) : undefined;
    return Math.round(now - (this.#behindSince ?? now));
  }

  /** Stops retaining the log for nodes that are down, unless they are listed in `except`. */
  forgetSilent(except: readonly string[]): void {
    for (const { node, isLive } of this.all) {
      if (!isLive && !except.includes(node)) this.#members.delete(node);
    }
  }

  /** The other nodes with a recent heartbeat, most advanced first. */
  get live(): readonly Heartbeat[] {
    return this.#seenWithin(this.#liveMs).sort((a, b) => b.applied - a.applied);
  }

  /** All other nodes that were seen within the last hour, with the age of their last heartbeat. */
  get all(): readonly (Heartbeat & { readonly isLive: boolean; readonly silentMs: number })[] {
    const live = new Set<Heartbeat>(this.live);
    const now = this.#clock.monotonic();
    return this.#seenWithin(KEPT_MS).map((member) => {
      return { ...member, isLive: live.has(member), silentMs: Math.round(now - member.heardAt) };
    });
  }

  supports(name: Capability): boolean {
    return this.nodeWithout(name) === undefined;
  }

  /** A stopped node counts for an hour, because it may return. */
  nodeWithout(name: Capability): string | undefined {
    for (const { node, heardAt, supported } of this.#members.values()) {
      if (supported?.has(name) !== true && this.#clock.monotonic() - heardAt <= KEPT_MS)
        return node;
    }
    return undefined;
  }

  /** Returns whether the node has announced within the last `ms` that it is the leader. */
  isLeading(node: string, ms: number): boolean {
    return this.#seenWithin(ms).some((member) => member.node === node && member.leads);
  }

  /**
   * Counts the nodes, other than `except`, that are better candidates for leader than this node at
   * record `index`.
   */
  countBetterCandidates(index: number, except?: string): number {
    return this.live.filter((other) => {
      if (other.isJoining || other.node === except) return false;
      if ((other.isFull === true) !== this.isFull) return this.isFull;
      return other.index > index || (other.index === index && other.node < this.#node);
    }).length;
  }

  /** The newest record that any other node has reported. */
  get newestIndex(): number {
    // Ignore joining nodes. Their data is not verified yet, so their index may count records that
    // the log has lost.
    const indexes = Array.from(this.#members.values(), (each) => (each.isJoining ? 0 : each.index));
    return Math.max(0, ...indexes);
  }

  /**
   * The first record that must stay in the log. All earlier records are on the disks of at least
   * two nodes. If no other node is known, as after a restart, the whole log must stay.
   */
  get neededFrom(): LogIndex {
    const applied = this.#seenWithin(KEPT_MS).map((member) => member.applied);
    return logIndex(applied.length === 0 ? 1 : Math.min(...applied) + 1);
  }

  /**
   * For each other running node with usable data, the index of the record after which it still
   * needs the log.
   */
  get appliedOfLive(): readonly number[] {
    return this.live.filter(({ isJoining }) => !isJoining).map(({ applied }) => applied);
  }

  #seenWithin(ms: number): Member[] {
    const since = this.#clock.monotonic() - ms;
    return [...this.#members.values()].filter(({ heardAt }) => heardAt >= since);
  }
}

export function encodeHeartbeat(heartbeat: Heartbeat): Buffer {
  const release = { featureLevel: FEATURE_LEVEL, capabilities: announcedCapabilities };
  return Buffer.from(JSON.stringify({ ...release, ...heartbeat }));
}

function decodeHeartbeat(bytes: Buffer): Heartbeat | undefined {
  try {
    const { node, index, applied, isJoining, ...about } = JSON.parse(
      bytes.toString(),
    ) as Partial<Heartbeat>;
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
