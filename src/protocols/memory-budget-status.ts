/** The memory budget of a process and what uses it, as the protocols report it. */
export interface MemoryBudgetStatus {
  readonly bytes: number;
  /** The resident memory without mapped files. */
  readonly usedBytes: number;
  readonly isUnderPressure: boolean;
  /** The bytes of each use. They are estimates, and memory on the heap may be counted twice. */
  readonly uses: Readonly<Record<string, number>>;
}

export interface ShardMemoryStatus {
  readonly shard: number;
  readonly budget: MemoryBudgetStatus;
}
