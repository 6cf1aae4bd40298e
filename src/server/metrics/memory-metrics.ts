/** The metrics of the memory budget. */
import { Gauge } from "prom-client";
import type { Registry } from "prom-client";
import type { MemoryBudgetStatus } from "../../protocols/memory-budget-status.ts";

export class MemoryMetrics {
  readonly #budget: Gauge;
  readonly #pressure: Gauge;
  readonly #uses: Gauge<"use">;

  constructor(registry: Registry) {
    const registers = [registry];
    this.#budget = new Gauge({
      name: "cronosdb_memory_budget_bytes",
      help: "The part of the setting memory that this process has",
      registers,
    });
    this.#pressure = new Gauge({
      name: "cronosdb_memory_pressure",
      help: "1 while writers wait and queries spill to stay within the memory budget; else 0",
      registers,
    });
    this.#uses = new Gauge({
      name: "cronosdb_memory_used_bytes",
      help: "Memory of this process without mapped files, by what uses it",
      labelNames: ["use"],
      registers,
    });
  }

  set({ bytes, isUnderPressure, uses }: MemoryBudgetStatus): void {
    this.#budget.set(bytes);
    this.#pressure.set(isUnderPressure ? 1 : 0);
    for (const [use, usedBytes] of Object.entries(uses)) this.#uses.set({ use }, usedBytes);
  }
}
