/**
 * Compares the rows of all nodes at the same record, one range of keys at a time. The leader holds
 * the followers where they are (apply-gate.ts), hashes a range at its own newest record, and has
 * them do the same when they get there. Nothing is written.
 *
 * A node whose hash is not that of the majority *differs* until it was equal for a whole pass over
 * the keys. Without a majority, the leader's hash counts.
 */
import { assert, must } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep, within } from "../ports/sleep.ts";
import type { ReadView } from "../store/base-tree.ts";
import { ApplyGate } from "./apply-gate.ts";
import type { Members } from "./members.ts";
import { askNode } from "./node-request.ts";
import type { NodeRequest } from "./node-request.ts";
import type { Peers } from "./peers.ts";
import { hashRange } from "./range-hash.ts";

/** Between two ranges in the background: about 700 MB or 3 million rows an hour. */
const RANGE_EVERY_MS = 5_000;
const LOOK_MS = 2;

/** The rows that are durable, to be read in this turn of the event loop. */
export interface DurableRows {
  readonly index: number;
  readonly view: ReadView;
}

export interface RangeComparison {
  readonly rows: number;
  /** The first key of the next range; absent after the last row. */
  readonly next?: Key | undefined;
  /** Names of the nodes whose rows are those of the majority, and of those whose rows are not. */
  readonly equal: readonly string[];
  readonly differing: readonly string[];
}

export interface ReplicaCheckParts {
  readonly name: string;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly members: Pick<Members, "live">;
  readonly timeoutMs: number;
  /** Undefined unless the node leads. */
  readonly rows: () => DurableRows | undefined;
  /** Undefined unless it follows, and has all rows. */
  readonly followed: () => DurableRows | undefined;
  readonly leader: () => string | undefined;
  readonly onError?: ((error: CronosError) => void) | undefined;
}

export class ReplicaCheck {
  readonly gate: ApplyGate;
  readonly #parts: ReplicaCheckParts;
  #differing = new Set<string>();
  /** Where the pass in the background goes on, and the nodes that were equal in all its ranges. */
  #pass: { readonly next: Key; readonly equal?: readonly string[] } = { next: "" };
  #rangeAt: number;
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: ReplicaCheckParts) {
    this.#parts = parts;
    // The leader waits for one timeout until all are held, and then for the hashes.
    const { clock, timeoutMs, followed } = parts;
    this.gate = new ApplyGate(clock, 2 * timeoutMs, () => followed()?.index ?? -1);
    this.#rangeAt = parts.clock.monotonic() + RANGE_EVERY_MS;
  }

  get differing(): readonly string[] {
    return [...this.#differing];
  }

  /** To be called often. A follower takes the leader's findings over, for when it leads itself. */
  tick(): void {
    const { clock, members, rows } = this.#parts;
    if (rows() === undefined) {
      const found = members.live.find(({ role }) => role === "leading")?.differing;
      if (found !== undefined) this.#differing = new Set(found);
      this.#pass = { next: "" };
      this.#rangeAt = clock.monotonic() + RANGE_EVERY_MS;
    } else if (clock.monotonic() >= this.#rangeAt) {
      this.#rangeAt = clock.monotonic() + RANGE_EVERY_MS;
      void this.#goOn();
    }
  }

  /** Has the leader compare the range that begins at `start`. Throws UNAVAILABLE. */
  async compare(start: Key): Promise<RangeComparison> {
    const { name, peers } = this.#parts;
    const leader = this.#parts.leader();
    if (leader === undefined) throw new CronosError("UNAVAILABLE", "There is currently no leader");
    if (leader === name) return this.#inTurn(start);
    const answer = answerIn(await askNode(peers, leader, { kind: "compare", start }));
    if (answer !== undefined) return JSON.parse(answer) as RangeComparison;
    throw new CronosError("UNAVAILABLE", `Node ${leader} runs a version that cannot compare rows`);
  }

  /** Answers another node; undefined if the request is about something else. */
  answer(request: NodeRequest): Promise<string> | undefined {
    if (request.kind === "hold") return marked(async () => this.#hold());
    if (request.kind === "compare") {
      return marked(async () => JSON.stringify(await this.#inTurn(request.start)));
    }
    if (request.kind !== "hash") return undefined;
    const hash = (): string => {
      const { index, view } = must(this.#parts.followed());
      // A hash of another record would raise a false alarm.
      assert(index === request.index, "The gate must hold the follower at the compared record");
      return hashRange(view, request.start).hash;
    };
    return marked(() => this.gate.readAt(request.index, hash));
  }

  #hold(): number {
    if (this.#parts.followed() !== undefined) return this.gate.hold();
    throw new CronosError("UNAVAILABLE", "This node is not a follower");
  }

  #inTurn(start: Key): Promise<RangeComparison> {
    // A follower is held for one range at a time.
    const comparing = this.#last.then(() => this.#compare(start));
    this.#last = comparing.catch(() => undefined);
    return comparing;
  }

  async #goOn(): Promise<void> {
    const pass = this.#pass;
    try {
      const found = await this.#inTurn(pass.next);
      if (pass !== this.#pass) return;
      const equal = (pass.equal ?? found.equal).filter((node) => found.equal.includes(node));
      this.#pass = found.next === undefined ? { next: "" } : { next: found.next, equal };
      if (found.next === undefined) for (const node of equal) this.#differing.delete(node);
    } catch (error) {
      if (isCronosError(error, "CORRUPTION")) this.#parts.onError?.(error);
    }
  }

  async #compare(start: Key): Promise<RangeComparison> {
    const { name, clock, members, timeoutMs } = this.#parts;
    const followers = members.live.filter(({ role }) => role === "following");
    const held = await this.#askAll(
      followers.map(({ node }) => node),
      { kind: "hold" },
    );
    const wanted = Math.max(0, ...Array.from(held.values(), Number));
    const until = clock.monotonic() + timeoutMs;
    // A follower may see a record before its writer gets the answer.
    while (this.#rows().index < wanted && clock.monotonic() < until) await sleep(clock, LOOK_MS);
    const { index, view } = this.#rows();
    const asking = this.#askAll([...held.keys()], { kind: "hash", index, start });
    const { hash, rows, next } = hashRange(view, start);
    const hashes = new Map([[name, hash], ...(await asking)]);
    const [equal = [], ...others] = groupsOf(hashes);
    const differing = others.flat();
    for (const node of differing) this.#report(node, { index, start, equal });
    // With nobody to compare with, a node is not known to be equal.
    return { rows, next, equal: hashes.size > 1 ? equal : [], differing };
  }

  #rows(): DurableRows {
    const rows = this.#parts.rows();
    if (rows === undefined) throw new CronosError("UNAVAILABLE", "This node is not the leader");
    return rows;
  }

  /** The answers of those that give one in time. */
  async #askAll(nodes: readonly string[], request: NodeRequest): Promise<Map<string, string>> {
    const { clock, peers, timeoutMs } = this.#parts;
    const asked = nodes.map(async (node) => {
      const asking = within(clock, timeoutMs, askNode(peers, node, request));
      const answer = answerIn(await asking.catch(() => undefined));
      return answer === undefined ? [] : [[node, answer] as const];
    });
    return new Map((await Promise.all(asked)).flat());
  }

  #report(node: string, found: { index: number; start: Key; equal: readonly string[] }): void {
    if (this.#differing.has(node)) return;
    this.#differing.add(node);
    const { index, start, equal } = found;
    const keyHex = Buffer.from(start, "latin1").toString("hex");
    const state = `At record ${index}, node ${node} has different rows from ${equal.join(" and ")}`;
    const text = `${state}; see Emergencies in docs/operations/cluster.md`;
    this.#parts.onError?.(new CronosError("CORRUPTION", text, { details: { node, keyHex } }));
  }
}

/** Earlier releases answer every request with their name, which has no "=". */
async function marked(answer: () => Promise<string | number>): Promise<string> {
  return `=${await answer()}`;
}

function answerIn(text: string | undefined): string | undefined {
  return text?.startsWith("=") === true ? text.slice(1) : undefined;
}

/** The nodes with equal hashes, the largest group first; among equals, that of the first node. */
function groupsOf(hashes: ReadonlyMap<string, string>): string[][] {
  const groups = new Map<string, string[]>();
  for (const [node, hash] of hashes) groups.set(hash, [...(groups.get(hash) ?? []), node]);
  return [...groups.values()].sort((a, b) => b.length - a.length);
}
