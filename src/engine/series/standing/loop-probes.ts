/**
 * Detects subscriptions whose points return to their source and would circulate forever.
 *
 *   a sent line is written here again ──▶ a probe is sent to the destination
 *   the probe is written here ──▶ loop detected: no points are sent while probes keep returning
 *
 * A repeated line alone proves nothing, because clients retry writes. A probe is a line protocol
 * comment with a random id, which other receivers ignore. CronosDB forwards foreign probes through
 * its unconditional subscriptions, so loops across several servers are also detected.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";

const MARK = "# cronosdb loop probe ";
const NAME_BYTES = 16;
const probeForm = /^# cronosdb loop probe [\da-f]{32}\n$/;
/** The maximum number of remembered probes, both local and forwarded. */
const KNOWN_MAX = 1000;
/** The maximum number of probes that are read from one write. */
const PER_WRITE_MAX = 16;
/**
 * The interval between probes of a destination. It is also the minimum time for which a sent line
 * is watched.
 */
export const SUBSCRIPTION_LOOP_PROBE_MS = 10_000;
/**
 * A loop has ended when no probe has returned for this long, which is more than twice the longest
 * retry delay.
 */
export const SUBSCRIPTION_LOOP_EXPIRY_MS = 75_000;

export interface LoopProbeLocation {
  readonly databaseId: number;
  readonly policy: string;
}

interface KnownProbe {
  /** The retention policies that the probe was written to. */
  readonly places: Set<string>;
  /** The origin and the callback of a probe that this server created. */
  readonly home?: { readonly place: string; readonly onBack: () => void };
}

export class SubscriptionLoopDetector {
  readonly #random: Random;
  /** The remembered probes, oldest first. */
  readonly #known = new Map<string, KnownProbe>();

  constructor(random: Random) {
    this.#random = random;
  }

  /**
   * Creates a probe line. `onBack` is called when the line is written to the policy that it came
   * from.
   */
  make(from: LoopProbeLocation, onBack: () => void): string {
    const probe = `${MARK}${Buffer.from(this.#random.bytes(NAME_BYTES)).toString("hex")}\n`;
    const locationKey = keyOf(from);
    this.#add(probe, { places: new Set([locationKey]), home: { place: locationKey, onBack } });
    return probe;
  }

  /** Finds the probes in a write, and returns those that reach this policy for the first time. */
  arrived(lines: Uint8Array, at: LoopProbeLocation): string[] {
    const bytes = Buffer.from(lines.buffer, lines.byteOffset, lines.length);
    const fresh: string[] = [];
    let start = bytes.indexOf(MARK);
    for (let count = 0; start >= 0 && count < PER_WRITE_MAX; count++) {
      const end = start + MARK.length + 2 * NAME_BYTES + 1;
      const probe = bytes.toString("latin1", start, end);
      if (probeForm.test(probe) && this.#visit(probe, keyOf(at))) fresh.push(probe);
      start = bytes.indexOf(MARK, start + 1);
    }
    return fresh;
  }

  #visit(probe: string, locationKey: string): boolean {
    const known = this.#known.get(probe) ?? this.#add(probe, { places: new Set() });
    if (known.home?.place === locationKey) known.home.onBack();
    if (known.places.has(locationKey)) return false;
    known.places.add(locationKey);
    return true;
  }

  #add(probe: string, known: KnownProbe): KnownProbe {
    const [oldest] = this.#known.keys();
    if (this.#known.size >= KNOWN_MAX && oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(probe, known);
    return known;
  }
}

/** Samples one line that a subscription has sent, and detects when that line is written again. */
export class EchoedWriteDetector {
  readonly #clock: Clock;
  #line: string | undefined;
  /** The monotonic time at which the line was sampled. */
  #since = 0;
  /**
   * The last log record in which the sampled line is expected to come back. After that record, a
   * new line is sampled.
   */
  #dueBy: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns true if the outgoing lines, which come from records up to `index`, contain the sampled
   * line.
   */
  hasEcho(lines: string, { index, newest }: { index: number; newest: number }): boolean {
    const isEcho = this.#line !== undefined && lines.includes(this.#line);
    const now = this.#clock.monotonic();
    if (now - this.#since >= SUBSCRIPTION_LOOP_PROBE_MS) this.#dueBy ??= newest;
    if (this.#line === undefined || (this.#dueBy !== undefined && index >= this.#dueBy)) {
      // Copy the line, because a string slice would keep all the lines in memory.
      this.#line = Buffer.from(lines.slice(0, lines.indexOf("\n") + 1)).toString();
      this.#since = now;
      this.#dueBy = undefined;
    }
    return isEcho;
  }
}

function keyOf({ databaseId, policy }: LoopProbeLocation): string {
  return `${databaseId} ${policy}`;
}
