/**
 * Reports damaged rows to the operator. A metric counts every failed read, and at most one row per
 * minute is logged. `cronosdb inspect` lists all damaged rows.
 *
 * Damage found during startup is reported afterwards, once it is known whether the rest of the
 * database is usable.
 */
import type { Clock } from "../../ports/clock.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { StorageDamage } from "../../store/storage-damage.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";
import { describeRowInView } from "./row-names.ts";

export class DamageReporter {
  /** The view used to look up names. It is set once the base tree is open. */
  view: ReadView | undefined;
  readonly #metrics: EngineMetrics;
  readonly #warnings: WarningThrottle;
  readonly #warn: (message: string) => void;
  /** The warnings buffered during startup, or undefined after startup. */
  #early: string[] | undefined = [];

  constructor(parts: {
    readonly clock: Clock;
    readonly warn: (message: string) => void;
    readonly metrics: EngineMetrics;
  }) {
    this.#metrics = parts.metrics;
    this.#warn = parts.warn;
    const warn = (message: string): void => {
      if (this.#early === undefined) this.#log(message, true);
      else this.#early.push(message);
    };
    this.#warnings = new WarningThrottle({ clock: parts.clock, warn });
  }

  /** Logs the buffered warnings. Call this when startup has succeeded or failed. */
  startEnded({ isOpen }: { readonly isOpen: boolean }): void {
    const early = this.#early ?? [];
    this.#early = undefined;
    for (const message of early) this.#log(message, isOpen);
  }

  /** Reports a damaged row and returns its description. This implements DamagedRowDescriber. */
  readonly name = (damage: StorageDamage): string | undefined => {
    const { view } = this;
    const { file, key, problem } = damage;
    const name = view === undefined || key === undefined ? undefined : describeRowInView(view, key);
    const what = name === undefined ? file : `${name} in ${file}`;
    this.#metrics.count("damagedReads");
    this.#warnings.warn("damage", `Cannot read ${what}: ${problem}`);
    return name;
  };

  #log(message: string, isOpen: boolean): void {
    const rest = isOpen ? "All other data is usable. " : "";
    const advice = "`cronosdb repair` restores it from the log or removes it";
    this.#warn(`${message}. ${rest}${advice}, when the database is stopped`);
  }
}
