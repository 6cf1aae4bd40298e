/**
 * Compares the rows of all nodes as of the same record, one key range at a time. The leader pauses
 * the followers (follower-pauser.ts), hashes a range at its own newest record, and asks them to
 * hash it when they reach that record. Nothing is written.
 *
 * A node whose hash disagrees with the majority is reported as differing until it has matched for a
 * whole pass over the keys. Without a majority, the leader's hash decides.
 */
import { assert, must } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep, awaitWithTimeout } from "../ports/sleep.ts";
import type { ReadView } from "../store/base-tree.ts";
import { FollowerApplyPauser } from "./follower-pauser.ts";
import type { ClusterMembers } from "./members.ts";
import { sendNodeRequest } from "./node-request.ts";
import type { NodeRequest } from "./node-request.ts";
import type { PeerMessaging } from "./peers.ts";
import { hashRange } from "./range-hash.ts";

/**
 * The background check compares one key range per interval of this length, which covers about 700
 * MB or 3 million rows per hour.
 */
const RANGE_EVERY_MS = 5_000;
const POLL_MS = 2;

/**
 * A node's data as of the durable log record `index`. The view is valid only in the current tick of
 * the event loop.
 */
export interface DurableReadView {
  readonly index: number;
  readonly view: ReadView;
}

export interface RangeComparison {
  readonly rows: number;
  /** The first key of the next range; absent after the last row. */
  readonly next?: Key | undefined;
  /** The nodes whose rows match the majority. */
  readonly equal: readonly string[];
  readonly differing: readonly string[];
}

export interface ReplicaCheckerDependencies {
  readonly name: string;
  readonly clock: Clock;
  readonly peers: PeerMessaging;
  readonly members: Pick<ClusterMembers, "live">;
  readonly timeoutMs: number;
  /** Returns a view of this node's data, or undefined if it is not the leader. */
  readonly rows: () => DurableReadView | undefined;
  /**
   * Returns a view of this node's data, or undefined unless it is a follower with a complete
   * replica.
   */
  readonly followed: () => DurableReadView | undefined;
  readonly leader: () => string | undefined;
  readonly onError?: ((error: CronosError) => void) | undefined;
}

export class ReplicaConsistencyChecker {
  readonly gate: FollowerApplyPauser;
  readonly #deps: ReplicaCheckerDependencies;
  #differing = new Set<string>();
  /**
   * The state of the background pass: its next key, and the nodes that have matched in all ranges
   * so far.
   */
  #pass: { readonly next: Key; readonly equal?: readonly string[] } = { next: "" };
  #rangeAt: number;
  #last: Promise<unknown> = Promise.resolve();

  constructor(deps: ReplicaCheckerDependencies) {
    this.#deps = deps;
    // Let a follower stay paused for up to two request timeouts: one while the leader pauses all
    // followers, and one while it collects their hashes.
    const { clock, timeoutMs, followed } = deps;
    this.gate = new FollowerApplyPauser(clock, 2 * timeoutMs, () => followed()?.index ?? -1);
    this.#rangeAt = deps.clock.monotonic() + RANGE_EVERY_MS;
  }

  get differing(): readonly string[] {
    return [...this.#differing];
  }

  /**
   * Advances the background check, and must be called frequently. A follower copies the leader's
   * findings instead, so that they survive a takeover.
   */
  tick(): void {
    const { clock, members, rows } = this.#deps;
    if (rows() === undefined) {
      const found = members.live.find(({ role }) => role === "leading")?.differing;
      if (found !== undefined) this.#differing = new Set(found);
      this.#pass = { next: "" };
      this.#rangeAt = clock.monotonic() + RANGE_EVERY_MS;
    } else if (clock.monotonic() >= this.#rangeAt) {
      this.#rangeAt = clock.monotonic() + RANGE_EVERY_MS;
      void this.#advancePass();
    }
  }

  /**
   * Asks the leader to compare the range that starts at `start`. Throws UNAVAILABLE if it cannot.
   */
  async compare(start: Key): Promise<RangeComparison> {
    const { name, peers } = this.#deps;
    const leader = this.#deps.leader();
    if (leader === undefined) throw new CronosError("UNAVAILABLE", "There is currently no leader");
    if (leader === name) return this.#queueComparison(start);
    const answer = stripResponsePrefix(
      await sendNodeRequest(peers, leader, { kind: "compare", start }),
    );
    if (answer !== undefined) return JSON.parse(answer) as RangeComparison;
    throw new CronosError("UNAVAILABLE", `Node ${leader} runs a version that cannot compare rows`);
  }

  /** Handles a request from another node. Returns undefined if it is not part of a comparison. */
  answer(request: NodeRequest): Promise<string> | undefined {
    if (request.kind === "hold") return withResponsePrefix(async () => this.#hold());
    if (request.kind === "compare") {
      return withResponsePrefix(async () =>
        JSON.stringify(await this.#queueComparison(request.start)),
      );
    }
    if (request.kind !== "hash") return undefined;
    const hash = (): string => {
      const { index, view } = must(this.#deps.followed());
      // The follower must be at the requested record, or its hash would falsely report differing
      // rows.
      assert(index === request.index, "The gate must hold the follower at the compared record");
      return hashRange(view, request.start).hash;
    };
    return withResponsePrefix(() => this.gate.readAt(request.index, hash));
  }

  #hold(): number {
    if (this.#deps.followed() !== undefined) return this.gate.hold();
    throw new CronosError("UNAVAILABLE", "This node is not a follower");
  }

  #queueComparison(start: Key): Promise<RangeComparison> {
    // Comparisons are serialized, because a follower can be paused for only one range at a time.
    const comparing = this.#last.then(() => this.#compare(start));
    this.#last = comparing.catch(() => undefined);
    return comparing;
  }

  async #advancePass(): Promise<void> {
    const pass = this.#pass;
    try {
      const found = await this.#queueComparison(pass.next);
      if (pass !== this.#pass) return;
      const equal = (pass.equal ?? found.equal).filter((node) => found.equal.includes(node));
      this.#pass = found.next === undefined ? { next: "" } : { next: found.next, equal };
      if (found.next === undefined) for (const node of equal) this.#differing.delete(node);
    } catch (error) {
      if (isCronosError(error, "CORRUPTION")) this.#deps.onError?.(error);
    }
  }

  async #compare(start: Key): Promise<RangeComparison> {
    const { name, clock, members, timeoutMs } = this.#deps;
    const followers = members.live.filter(({ role }) => role === "following");
    const held = await this.#askAll(
      followers.map(({ node }) => node),
      { kind: "hold" },
    );
    const wanted = Math.max(0, ...Array.from(held.values(), Number));
    const until = clock.monotonic() + timeoutMs;
    // Wait until the leader has reached every paused follower's record. A follower may apply a
    // record before the leader learns that it is durable.
    while (this.#rows().index < wanted && clock.monotonic() < until) await sleep(clock, POLL_MS);
    const { index, view } = this.#rows();
    const asking = this.#askAll([...held.keys()], { kind: "hash", index, start });
    const { hash, rows, next } = hashRange(view, start);
    const hashes = new Map([[name, hash], ...(await asking)]);
    const [equal = [], ...others] = groupsOf(hashes);
    const differing = others.flat();
    for (const node of differing) this.#report(node, { index, start, equal });
    // A single node has nothing to be compared with, so it does not count as equal.
    return { rows, next, equal: hashes.size > 1 ? equal : [], differing };
  }

  #rows(): DurableReadView {
    const rows = this.#deps.rows();
    if (rows === undefined) throw new CronosError("UNAVAILABLE", "This node is not the leader");
    return rows;
  }

  /** Sends a request to the nodes, and returns the responses that arrive in time. */
  async #askAll(nodes: readonly string[], request: NodeRequest): Promise<Map<string, string>> {
    const { clock, peers, timeoutMs } = this.#deps;
    const requests = nodes.map(async (node) => {
      const asking = awaitWithTimeout(clock, timeoutMs, sendNodeRequest(peers, node, request));
      const answer = stripResponsePrefix(await asking.catch(() => undefined));
      return answer === undefined ? [] : [[node, answer] as const];
    });
    return new Map((await Promise.all(requests)).flat());
  }

  #report(node: string, found: { index: number; start: Key; equal: readonly string[] }): void {
    if (this.#differing.has(node)) return;
    this.#differing.add(node);
    const { index, start, equal } = found;
    const keyHex = Buffer.from(start, "latin1").toString("hex");
    const state = `At record ${index}, node ${node} has different rows from ${equal.join(" and ")}`;
    const text = `${state}; see Emergencies in docs/operations/cluster.md`;
    this.#deps.onError?.(new CronosError("CORRUPTION", text, { details: { node, keyHex } }));
  }
}

/**
 * Prefixes a response with "=" to distinguish it from the responses of older CronosDB releases,
 * which answer every request with their node name.
 */
async function withResponsePrefix(answer: () => Promise<string | number>): Promise<string> {
  return `=${await answer()}`;
}

function stripResponsePrefix(text: string | undefined): string | undefined {
  return text?.startsWith("=") === true ? text.slice(1) : undefined;
}

/** Groups the nodes by hash, largest group first. In a tie, the first node's group comes first. */
function groupsOf(hashes: ReadonlyMap<string, string>): string[][] {
  const groups = new Map<string, string[]>();
  for (const [node, hash] of hashes) groups.set(hash, [...(groups.get(hash) ?? []), node]);
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
