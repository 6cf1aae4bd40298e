/**
 * Logs problems of the NATS servers when a node starts and whenever they change. Transient
 * conditions, such as a lagging copy or an election, are logged only if two consecutive checks find
 * them.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { BrokerDiagnostic } from "./broker-findings.ts";
import type { BrokerReport } from "./broker-report.ts";

const CHECK_INTERVAL_MS = 60_000;
const transientKinds = new Set<BrokerDiagnostic["kind"]>([
  "late copies",
  "no leader",
  "server cut off",
  // This finding counts as transient, because a shard's streams are briefly missing while it
  // starts.
  "streams lost",
]);

export class BrokerFindingsReporter {
  readonly #clock: Clock;
  readonly #report: () => Promise<BrokerReport>;
  readonly #warn: (message: string) => void;
  #timer: Timer | undefined;
  #isClosed = false;
  /** The texts of the previous check's findings. */
  #before = new Set<string>();
  #reported = new Set<string>();

  constructor(options: {
    readonly clock: Clock;
    readonly report: () => Promise<BrokerReport>;
    readonly warn: (message: string) => void;
  }) {
    this.#clock = options.clock;
    this.#report = options.report;
    this.#warn = options.warn;
    void this.#check();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    // Ignore failures, because the node logs unreachable servers elsewhere.
    const report = await this.#report().catch(() => undefined);
    if (this.#isClosed) return;
    this.#timer = this.#clock.after(CHECK_INTERVAL_MS, () => void this.#check());
    if (report === undefined) return;
    const texts = new Set(report.findings.map(({ text }) => text));
    for (const { kind, text } of report.findings) {
      const isSure = !transientKinds.has(kind) || this.#before.has(text);
      if (!isSure || this.#reported.has(text)) continue;
      this.#reported.add(text);
      this.#warn(text);
    }
    this.#before = texts;
    this.#reported = new Set([...this.#reported].filter((text) => texts.has(text)));
  }
}
