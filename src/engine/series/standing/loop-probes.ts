/**
 * Finds subscriptions whose points come back to them, and would go round for ever.
 *
 *   a line that was sent is written here again ──▶ probe to the destination
 *   the probe is written here ──▶ it is a loop: nothing is sent while probes keep coming back
 *
 * A line that is written twice proves nothing: clients repeat writes. A probe is a comment of line
 * protocol with a random name, which other receivers ignore. A CronosDB passes the probes of others
 * on through its subscriptions without a condition, so rings of several servers are found too.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";

const MARK = "# cronosdb loop probe ";
const NAME_BYTES = 16;
const probeForm = /^# cronosdb loop probe [\da-f]{32}\n$/;
/** Probes that are known by name: ours, and those that were passed on. */
const KNOWN_MAX = 1000;
/** Probes that are taken from one write. */
const PER_WRITE_MAX = 16;
/** Between two probes of a destination; also the least time for which a line is watched. */
export const PROBE_MS = 10_000;
/** A loop is over when no probe has come back for so long: more than two of the slowest retries. */
export const LOOP_OVER_MS = 75_000;

export interface ProbePlace {
  readonly databaseId: number;
  readonly policy: string;
}

interface KnownProbe {
  /** Where it has been. */
  readonly places: Set<string>;
  /** Of ours: where it began, and who waits for it. */
  readonly home?: { readonly place: string; readonly onBack: () => void };
}

export class LoopProbes {
  readonly #random: Random;
  /** Oldest first. */
  readonly #known = new Map<string, KnownProbe>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** A line to send; `onBack` is called when it is written to the same place. */
  make(from: ProbePlace, onBack: () => void): string {
    const probe = `${MARK}${Buffer.from(this.#random.bytes(NAME_BYTES)).toString("hex")}\n`;
    const place = keyOf(from);
    this.#add(probe, { places: new Set([place]), home: { place, onBack } });
    return probe;
  }

  /** Looks for probes in a write; returns those that are here for the first time. */
  arrived(lines: Uint8Array, at: ProbePlace): string[] {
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

  #visit(probe: string, place: string): boolean {
    const known = this.#known.get(probe) ?? this.#add(probe, { places: new Set() });
    if (known.home?.place === place) known.home.onBack();
    if (known.places.has(place)) return false;
    known.places.add(place);
    return true;
  }

  #add(probe: string, known: KnownProbe): KnownProbe {
    const [oldest] = this.#known.keys();
    if (this.#known.size >= KNOWN_MAX && oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(probe, known);
    return known;
  }
}

/** Watches one line of those that a sender has sent. */
export class EchoWatch {
  readonly #clock: Clock;
  #line: string | undefined;
  /** Of the monotonic clock. */
  #since = 0;
  /** Its echo, if there is one, is in a record up to this one. */
  #dueBy: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether lines that are to be sent, of records up to `index`, have the one that is watched. */
  hasEcho(lines: string, { index, newest }: { index: number; newest: number }): boolean {
    const isEcho = this.#line !== undefined && lines.includes(this.#line);
    const now = this.#clock.monotonic();
    if (now - this.#since >= PROBE_MS) this.#dueBy ??= newest;
    if (this.#line === undefined || (this.#dueBy !== undefined && index >= this.#dueBy)) {
      // A copy: a slice would keep all the lines in memory.
      this.#line = Buffer.from(lines.slice(0, lines.indexOf("\n") + 1)).toString();
      this.#since = now;
      this.#dueBy = undefined;
    }
    return isEcho;
  }
}

function keyOf({ databaseId, policy }: ProbePlace): string {
  return `${databaseId} ${policy}`;
}
