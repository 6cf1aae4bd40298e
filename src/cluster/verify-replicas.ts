/**
 * Implements one step of `cronosdb cluster verify`. A step compares key ranges between the replicas
 * of each shard for about a second, and returns a token from which to continue.
 */
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { nodesStoringShard } from "./assignment.ts";
import type { ReplicaAssignment } from "./assignment.ts";
import type { NodeView } from "./cluster-view.ts";
import type { RangeComparison } from "./replica-consistency-checker.ts";

const STEP_MS = 1_000;
/** The number of attempts per range, since a busy node may miss a comparison. */
const TRIES_MAX = 3;

export interface ReplicaVerification {
  readonly rows: number;
  /**
   * The nodes whose rows differ. With several shards an entry includes the shard, as in "n2, shard
   * 1".
   */
  readonly differing: readonly string[];
  readonly notCompared: readonly string[];
  /** The token to pass as `after` in the next step. It is absent after the last step. */
  readonly next?: string;
}

export interface VerifyReplicasDependencies {
  readonly clock: Clock;
  readonly shardCount: number;
  /** Returns the nodes that should have a replica of the shard. */
  readonly nodesOf: (shard: number) => readonly string[];
  readonly compare: (shard: number, start: Key) => Promise<RangeComparison>;
}

/**
 * Returns the nodes that should have a shard. A node that is down and whose replicas were replaced
 * is left out.
 */
export function nodesExpectedToHoldShard(
  nodes: readonly NodeView[],
  assignment: ReplicaAssignment,
  shard: number,
) {
  const isMember = ({ name, role }: NodeView): boolean => {
    return role !== "gone" || (assignment.holders?.flat().includes(name) ?? true);
  };
  return nodesStoringShard(assignment, shard) ?? nodes.filter(isMember).map(({ name }) => name);
}

/**
 * Compares the replicas for about STEP_MS, continuing from the token `after`. Throws
 * INVALID_ARGUMENT for a malformed token, and UNAVAILABLE if a shard cannot be compared.
 */
export async function verifyReplicas(
  deps: VerifyReplicasDependencies,
  after = "0:",
): Promise<ReplicaVerification> {
  const { clock, shardCount, nodesOf, compare } = deps;
  const until = clock.monotonic() + STEP_MS;
  const differing = new Set<string>();
  const notCompared = new Set<string>();
  let { shard, start } = parseToken(after);
  let rows = 0;
  const named = (node: string): string => (shardCount > 1 ? `${node}, shard ${shard}` : node);
  while (shard < shardCount && clock.monotonic() < until) {
    let missing = nodesOf(shard).filter((node) => !notCompared.has(named(node)));
    let found: RangeComparison;
    let tries = 0;
    do {
      found = await compare(shard, start);
      const compared = new Set([...found.equal, ...found.differing]);
      missing = missing.filter((node) => !compared.has(node));
      for (const node of found.differing) differing.add(named(node));
    } while (missing.length > 0 && ++tries < TRIES_MAX);
    for (const node of missing) notCompared.add(named(node));
    rows += found.rows;
    if (found.next === undefined) shard++;
    start = found.next ?? "";
  }
  const result = { rows, differing: [...differing], notCompared: [...notCompared] };
  if (shard >= shardCount) return result;
  return { ...result, next: `${shard}:${Buffer.from(start, "latin1").toString("hex")}` };
}

function parseToken(token: string): { shard: number; start: Key } {
  const [, shard, hex] = /^(\d{1,5}):((?:[0-9a-f]{2}){0,4096})$/.exec(token) ?? [];
  if (hex !== undefined) {
    return { shard: Number(shard), start: Buffer.from(hex, "hex").toString("latin1") };
  }
  const got = JSON.stringify(token.slice(0, 40));
  throw new CronosError("INVALID_ARGUMENT", `after must be a returned next value: got ${got}`);
}
