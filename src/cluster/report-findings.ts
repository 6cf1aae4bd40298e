/**
 * Reports what is weak about the NATS servers: at the start of a node, and when it changes. A copy
 * that is behind for a moment, or an election, is normal: these are reported when seen twice.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { BrokerFinding } from "./broker-findings.ts";
import type { BrokerReport } from "./broker-report.ts";

const LOOK_MS = 60_000;
const passingKinds = new Set<BrokerFinding["kind"]>([
  "late copies",
  "no leader",
  "server cut off",
  // The streams of a shard that is just starting.
  "streams lost",
]);

export class FindingsReporter {
  readonly #clock: Clock;
  readonly #report: () => Promise<BrokerReport>;
  readonly #warn: (message: string) => void;
  #timer: Timer | undefined;
  #isClosed = false;
  /** Texts of the last look, and of those that were reported. */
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
    void this.#look();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #look(): Promise<void> {
    // Without an answer the node has more to say about it than this report.
    const report = await this.#report().catch(() => undefined);
    if (this.#isClosed) return;
    this.#timer = this.#clock.after(LOOK_MS, () => void this.#look());
    if (report === undefined) return;
    const texts = new Set(report.findings.map(({ text }) => text));
    for (const { kind, text } of report.findings) {
      const isSure = !passingKinds.has(kind) || this.#before.has(text);
      if (!isSure || this.#reported.has(text)) continue;
      this.#reported.add(text);
      this.#warn(text);
    }
    this.#before = texts;
    this.#reported = new Set([...this.#reported].filter((text) => texts.has(text)));
  }
}
