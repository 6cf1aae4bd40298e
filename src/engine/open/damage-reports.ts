/**
 * Reports damaged rows in the store to the operator: a metric counts every read of one, and the log
 * names one a minute. `cronosdb inspect` names them all.
 *
 * Damage found while the database starts is reported after the start: only then is it known whether
 * everything else can be used.
 */
import type { Clock } from "../../ports/clock.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Damage } from "../../store/name-damage.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { RareWarnings } from "../common/rare-warnings.ts";
import { nameRow } from "./row-names.ts";

export class DamageReports {
  /** Where names are looked up, once there is a tree. */
  view: ReadView | undefined;
  readonly #metrics: EngineMetrics;
  readonly #warnings: RareWarnings;
  readonly #warn: (message: string) => void;
  /** Warnings of the start; undefined once it is over. */
  #early: string[] | undefined = [];

  constructor(parts: {
    readonly clock: Clock;
    readonly warn: (message: string) => void;
    readonly metrics: EngineMetrics;
  }) {
    this.#metrics = parts.metrics;
    this.#warn = parts.warn;
    const warn = (message: string): void => {
      if (this.#early === undefined) this.#tell(message, true);
      else this.#early.push(message);
    };
    this.#warnings = new RareWarnings({ clock: parts.clock, warn });
  }

  /** To be called when the database can be used, or could not be opened. */
  startEnded({ isOpen }: { readonly isOpen: boolean }): void {
    const early = this.#early ?? [];
    this.#early = undefined;
    for (const message of early) this.#tell(message, isOpen);
  }

  /** See NameDamage. */
  readonly name = (damage: Damage): string | undefined => {
    const { view } = this;
    const { file, key, problem } = damage;
    const name = view === undefined || key === undefined ? undefined : nameRow(view, key);
    const what = name === undefined ? file : `${name} in ${file}`;
    this.#metrics.count("damagedReads");
    this.#warnings.tell("damage", `Cannot read ${what}: ${problem}`);
    return name;
  };

  #tell(message: string, isOpen: boolean): void {
    const rest = isOpen ? "All other data is usable. " : "";
    const way = "`cronosdb repair` restores it from the log or removes it";
    this.#warn(`${message}. ${rest}${way}, when the database is stopped`);
  }
}
