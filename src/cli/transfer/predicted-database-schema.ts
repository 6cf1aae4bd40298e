/**
 * Plans the changes that an import makes to a database's retention policies. An import adds
 * policies, but never changes an existing policy or the default. A shorter duration would delete
 * existing points, and a different default would hide them from queries. The exception is a
 * database that is new, or is empty and has default settings.
 */
import type { Statement } from "../../influxql/ast.ts";
import { printStatement } from "../../influxql/print-statement.ts";
import { normalizeShardDuration } from "../../models/series/catalog/retention-policy.ts";
import { quoteInfluxIdentifier } from "./series-schema.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface PredictedRetentionPolicy {
  readonly name: string;
  /** The retention period, or 0 for unlimited. */
  readonly durationNs: bigint;
  readonly groupNs: bigint;
}

/** A policy of the source. Durations that it does not state are undefined. */
export interface SourceRetentionPolicy {
  readonly name: string;
  readonly durationNs: bigint | undefined;
  readonly shardDurationNs: bigint | undefined;
  readonly isDefault: boolean;
}

interface DatabaseState {
  readonly policies: readonly PredictedRetentionPolicy[];
  readonly defaultPolicy: string;
  /** The existing measurements, or undefined if the import creates the database. */
  readonly measurements?: ReadonlySet<string>;
}

export function predictRetentionPolicy(
  name: string,
  durationNs = 0n,
  groupNs?: bigint,
): PredictedRetentionPolicy {
  return { name, durationNs, groupNs: normalizeShardDuration(groupNs, durationNs) };
}

export const autogenPolicy = predictRetentionPolicy("autogen");

export class PredictedDatabaseSchema {
  readonly policies: Map<string, PredictedRetentionPolicy>;
  readonly measurements: ReadonlySet<string> | undefined;
  defaultPolicy: string;
  readonly #name: string;
  readonly #mayChange: boolean;
  /**
   * The conflicts already reported. An export states its default policy twice, which must count
   * once.
   */
  readonly #reported = new Set<string>();

  constructor(name: string, { policies, defaultPolicy, measurements }: DatabaseState) {
    this.#name = name;
    this.policies = new Map(policies.map((policy) => [policy.name, policy]));
    this.defaultPolicy = defaultPolicy;
    this.measurements = measurements;
    const isPlain = policies.every(
      (each) => each.name === autogenPolicy.name && isSame(each, autogenPolicy),
    );
    this.#mayChange = measurements === undefined || (measurements.size === 0 && isPlain);
  }

  /**
   * Returns the statements that define the policy. A difference that may not be applied is counted
   * as rejected.
   */
  define(wanted: SourceRetentionPolicy, tally: TransferProgressTracker): Statement[] {
    const { name, durationNs, shardDurationNs } = wanted;
    const known = this.policies.get(name);
    const groupNs = shardDurationNs || known?.groupNs;
    const policy = predictRetentionPolicy(name, durationNs ?? known?.durationNs, groupNs);
    const parts = { name, database: this.#name, replication: 1 };
    const durations = { durationNs: policy.durationNs, shardDurationNs: policy.groupNs };
    const alter = { kind: "alter retention policy", ...parts, ...durations } as const;
    const statements: Statement[] = [];
    if (known === undefined) {
      statements.push({ ...alter, kind: "create retention policy", isDefault: false });
    } else if (!isSame(known, policy)) {
      const statement = { ...alter, isDefault: false };
      const policyLabel = `Retention policy ${name} of ${this.#name}`;
      const change = {
        place: policyLabel,
        stored: "has other durations",
        fix: printStatement(statement),
      };
      if (this.#allows(change, tally)) statements.push(statement);
    }
    if (statements.length > 0) this.policies.set(name, policy);
    if (!wanted.isDefault || this.defaultPolicy === name) return statements;
    const fix = `ALTER RETENTION POLICY ${quoteInfluxIdentifier(name)} ON ${quoteInfluxIdentifier(this.#name)} DEFAULT`;
    const policyLabel = `Default retention policy ${name} of ${this.#name}`;
    const change = { place: policyLabel, stored: `has the default ${this.defaultPolicy}`, fix };
    if (this.defaultPolicy !== "" && !this.#allows(change, tally)) return statements;
    this.defaultPolicy = name;
    const unchanged = { durationNs: undefined, shardDurationNs: undefined, replication: undefined };
    return [...statements, { ...alter, ...unchanged, isDefault: true }];
  }

  #allows(
    { place, stored, fix }: Readonly<Record<"place" | "stored" | "fix", string>>,
    tally: TransferProgressTracker,
  ): boolean {
    if (this.#mayChange) {
      if (this.measurements !== undefined) tally.note(`${place}: applies to the empty database`);
    } else if (!this.#reported.has(place)) {
      this.#reported.add(place);
      tally.refuse(place, `the target ${stored}, and is left unchanged. To change it: ${fix}`);
    }
    return this.#mayChange;
  }
}

function isSame(a: PredictedRetentionPolicy, b: PredictedRetentionPolicy): boolean {
  return a.durationNs === b.durationNs && a.groupNs === b.groupNs;
}
