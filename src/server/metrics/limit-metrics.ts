/**
 * Exports metrics about limits, labelled by the kind of subject and the name of the limit.
 * Individual users and namespaces are not labels, because there may be thousands and /metrics needs
 * no password.
 */
import { Counter, Gauge } from "prom-client";
import type { Registry } from "prom-client";
import type { LimitStatistics } from "../../engine/limits/limits.ts";

export class LimitMetrics {
  readonly #subjects: Gauge;
  readonly #usedRatio: Gauge;
  readonly #refused: Counter;

  constructor(registry: Registry) {
    const common = { labelNames: ["kind", "limit"], registers: [registry] };
    this.#subjects = new Gauge({
      ...common,
      name: "cronosdb_limits",
      help: "Users, API keys, namespaces or databases that have a limit",
    });
    this.#usedRatio = new Gauge({
      ...common,
      name: "cronosdb_limit_used_ratio_max",
      help: "Highest ratio of usage to limit",
    });
    this.#refused = new Counter({
      ...common,
      name: "cronosdb_limit_refusals_total",
      help: "Requests rejected by a limit; for the series limit, rejected points",
    });
  }

  set(statistics: readonly LimitStatistics[]): void {
    this.#refused.reset();
    for (const { kind, limit, subjects, usedRatioMax, refused } of statistics) {
      this.#subjects.set({ kind, limit }, subjects);
      this.#usedRatio.set({ kind, limit }, usedRatioMax);
      this.#refused.inc({ kind, limit }, refused);
    }
  }
}
