/**
 * The process of one shard on one node, as those of all shards know it: it is on the roster, has
 * links while it leads, and answers these questions.
 *
 *   transfer   let another node lead
 *   compare    compare a range of the shard's rows on all nodes
 *   hold       keep the log for a backup that this node makes; to be asked again and again
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import type { ClusterNode } from "./cluster-node.ts";
import { LeaderNetwork } from "./leader-network.ts";
import type { HeldLog } from "./log-holds.ts";
import type { Peers } from "./peers.ts";
import type { RangeComparison, ReplicaCheck } from "./replica-check.ts";
import { peerName, Roster } from "./roster.ts";
import type { ShardReplica } from "./roster.ts";

const HOLD_AGAIN_MS = 5_000;
const HOLD_MS = 30_000;

type Question =
  | { readonly kind: "transfer"; readonly to: string }
  | { readonly kind: "hold"; readonly id: string; readonly after?: number | undefined }
  | { readonly kind: "compare"; readonly start: string }
  | { readonly kind: "release"; readonly id: string };

type Held = Pick<HeldLog, "wholeFrom" | "newest">;

interface Answer {
  readonly held?: Held;
  readonly compared?: RangeComparison;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

export interface ReplicaParts {
  readonly shard: number;
  readonly name: string;
  readonly node: Pick<
    ClusterNode,
    "role" | "epoch" | "index" | "holdsLease" | "transfer" | "holdLog"
  > & { readonly check: Pick<ReplicaCheck, "differing" | "compare"> };
  /** Those of all shards. */
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
}

export class ReplicaProcess {
  readonly roster: Roster;
  readonly network: LeaderNetwork;
  readonly #parts: ReplicaParts;
  readonly #holds = new Map<string, { readonly log: HeldLog; readonly timer: Timer }>();
  #isStopping = false;

  constructor(parts: ReplicaParts) {
    const { shard, name, node, peers, clock } = parts;
    const own = (): ShardReplica => {
      const role = this.#isStopping && node.role !== "leading" ? "stopped" : node.role;
      const { differing } = node.check;
      const replica = { shard, node: name, role, epoch: node.epoch, index: node.index };
      return differing.length === 0 ? replica : { ...replica, differing };
    };
    this.#parts = parts;
    this.roster = new Roster(peers, clock, own);
    const holdsLease = (): boolean => node.holdsLease;
    this.network = new LeaderNetwork({ ...parts, roster: this.roster, own, holdsLease });
    peers.onQuestion(async (question) => {
      const answer = await this.#answer(question).catch((error: unknown): Answer => {
        const { code, message } = toCronosError(error);
        return { error: { code, message } };
      });
      return Buffer.from(JSON.stringify(answer));
    });
  }

  /** Resolves when the other node is ready to lead. Throws UNAVAILABLE, INVALID_ARGUMENT. */
  async transfer(leader: ShardReplica, to: string): Promise<void> {
    await this.#ask(leader, { kind: "transfer", to });
  }

  /** As ClusterNode.holdLog(), of this node's process for another shard. */
  async holdLog(shard: number, after?: number): Promise<Omit<HeldLog, "stream">> {
    const { name: node, clock, random } = this.#parts;
    const id = Buffer.from(random.bytes(9)).toString("base64");
    const ask = (kind: "hold" | "release") => this.#ask({ shard, node }, { kind, id, after });
    const { held = { wholeFrom: 0, newest: 0 } } = await ask("hold");
    let timer = clock.after(HOLD_AGAIN_MS, function again() {
      // If the log is trimmed, the backup says so.
      ask("hold").catch(() => {});
      timer = clock.after(HOLD_AGAIN_MS, again);
    });
    const release = (): void => {
      timer.cancel();
      ask("release").catch(() => {});
    };
    return { ...held, release };
  }

  /** As ReplicaCheck.compare(), for any shard. */
  async compare(shard: number, start: string): Promise<RangeComparison> {
    const answer = await this.#ask({ shard, node: this.#parts.name }, { kind: "compare", start });
    return must(answer.compared);
  }

  /** The node is about to stop: no shard is to be given to it. */
  stopping(): void {
    this.#isStopping = true;
    this.roster.tell();
  }

  close(): void {
    this.stopping();
    this.roster.close();
    this.network.close();
    for (const id of this.#holds.keys()) this.#release(id);
    this.#parts.peers.close();
  }

  async #ask(whom: Pick<ShardReplica, "shard" | "node">, question: Question): Promise<Answer> {
    const bytes = await this.#parts.peers.ask(
      peerName(whom),
      Buffer.from(JSON.stringify(question)),
    );
    const answer = JSON.parse(bytes.toString()) as Answer;
    if (answer.error !== undefined) throw new CronosError(answer.error.code, answer.error.message);
    return answer;
  }

  async #answer(bytes: Buffer): Promise<Answer> {
    const { node, clock } = this.#parts;
    const question = JSON.parse(bytes.toString()) as Question;
    if (question.kind === "transfer") await node.transfer(question.to, false);
    if (question.kind === "compare") return { compared: await node.check.compare(question.start) };
    if (question.kind === "release") this.#release(question.id);
    if (question.kind !== "hold") return {};
    const { id, after } = question;
    const { log = node.holdLog(after), timer } = this.#holds.get(id) ?? {};
    timer?.cancel();
    this.#holds.set(id, { log, timer: clock.after(HOLD_MS, () => this.#release(id)) });
    return { held: { wholeFrom: log.wholeFrom, newest: log.newest } };
  }

  #release(id: string): void {
    const { log, timer } = this.#holds.get(id) ?? {};
    this.#holds.delete(id);
    timer?.cancel();
    log?.release();
  }
}
