/** The catalog's databases in memory. No change or lookup visits the other databases. */
import type { RetentionPolicy } from "./retention-policy.ts";

interface Database {
  readonly id: number;
  readonly name: string;
  readonly policies: readonly RetentionPolicy[];
}

export class DatabaseTable<D extends Database> {
  readonly #byName = new Map<string, D>();
  readonly #byId = new Map<number, D>();
  readonly #byPolicyId = new Map<number, D>();
  /** The ids of the policies that have a finite duration. */
  readonly #expiring = new Set<number>();
  #version = 0;

  /** A counter that increases on every change. */
  get version(): number {
    return this.#version;
  }

  get size(): number {
    return this.#byName.size;
  }

  get hasExpiringPolicies(): boolean {
    return this.#expiring.size > 0;
  }

  values(): Iterable<D> {
    return this.#byName.values();
  }

  get(name: string): D | undefined {
    return this.#byName.get(name);
  }

  byId(id: number): D | undefined {
    return this.#byId.get(id);
  }

  byPolicyId(policyId: number): D | undefined {
    return this.#byPolicyId.get(policyId);
  }

  /** Replaces the database with the same name. A rename must first delete the old name. */
  set(database: D): void {
    this.delete(database.name);
    this.#version++;
    this.#byName.set(database.name, database);
    this.#byId.set(database.id, database);
    for (const { id, duration } of database.policies) {
      this.#byPolicyId.set(id, database);
      if (duration > 0n) this.#expiring.add(id);
    }
  }

  delete(name: string): void {
    const database = this.#byName.get(name);
    if (database === undefined) return;
    this.#version++;
    this.#byName.delete(name);
    this.#byId.delete(database.id);
    for (const { id } of database.policies) {
      this.#byPolicyId.delete(id);
      this.#expiring.delete(id);
    }
  }

  clear(): void {
    for (const each of [this.#byName, this.#byId, this.#byPolicyId, this.#expiring]) each.clear();
  }
}
