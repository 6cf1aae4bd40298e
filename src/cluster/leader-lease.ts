/**
 * The leader lease determines which node may serve a shard, and for how long.
 *
 * The lease is a separate JetStream stream of claims, of which the last one is valid. A claim is
 * published on the condition that it directly follows the newest claim that its sender has seen.
 * The servers check this when they apply the message, so no claim can overlook another. A KV bucket
 * would not work: its per-subject condition is checked earlier, so two nodes could both pass.
 *
 *   claims   n1, epoch 7 │ n1, epoch 7 │ n1, epoch 7 │ n2, epoch 8 │ n2, epoch 8 ...
 *                └ several renewals per leaseMs ┘    └ no renewal for longer than leaseMs
 *
 * Clocks of different nodes are never compared. The holder counts from before it sent its claim.
 * Other nodes count from when they saw the claim, and wait longer. So the lease expires for its
 * holder before any other node may take it.
 *
 * Each claim states its duration, since nodes may have different settings. A claim without a
 * process id releases the lease, either to the node that it names or to the first node that claims
 * it.
 */
import { assert } from "../base/assert.ts";
import type { Epoch } from "../base/ids.ts";
import { epoch } from "../base/ids.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import type { Leadership } from "../shard/shard-options.ts";
import { defaultClusterTimeouts } from "./deadlines.ts";
import type { ClusterTimeouts } from "./deadlines.ts";
import { decodeLeaseClaim } from "./lease-claim.ts";
import type { LeaseClaim, ClockReading, BackgroundLeaseRenewer } from "./lease-claim.ts";

/**
 * Other nodes wait for this multiple of the lease duration, because clocks may run at different
 * speeds.
 */
const CLOCK_DRIFT_FACTOR = 1.1;
/**
 * A gap of this length between successful polls indicates that the lease's NATS stream was
 * unavailable, because no NATS server was leading it.
 */
const SILENCE_MS = 1_000;
/**
 * If the NATS stream ends before the newest known lease record for this long, NATS is assumed to
 * have lost that record. A shorter time may only mean that one NATS server lags.
 */
const LOST_MS = 3_000;
const RELEASE_TRIES = 2;
/**
 * Each time this many lease records (claims) have been written, the older ones are purged, since
 * only the last one matters.
 */
const KEPT_CLAIMS = 64;

/**
 * A lease record (claim) that this node has observed, with its sequence number in the NATS stream.
 */
interface SeenClaim extends LeaseClaim {
  readonly sequence: number;
  /** The monotonic time at which this node first saw the lease record. */
  readonly seenAt: number;
}

export interface LeaderLeaseOptions {
  /**
   * The NATS stream that stores a record (claim) for each acquisition, renewal and release of the
   * lease.
   */
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly random: Random;
  readonly node: string;
  /**
   * Returns the database id that is stored in the node's replica, or undefined while it is unknown.
   */
  readonly databaseId?: (() => string | undefined) | undefined;
  readonly deadlines?: ClusterTimeouts | undefined;
  readonly standIn?: BackgroundLeaseRenewer | undefined;
}

export class LeaderLease implements Leadership {
  readonly #options: LeaderLeaseOptions;
  #process: string;
  readonly #deadlines: ClusterTimeouts;
  #seen: SeenClaim;
  /**
   * The time at which this process sent its latest successful request to acquire or renew the
   * lease, or undefined if it has no lease.
   */
  #granted: ClockReading | undefined;
  /**
   * Whether this node's term as leader has ended, so that the lease must be acquired again instead
   * of renewed.
   */
  #hasEnded = true;
  /**
   * The number of calls of end(). It is used to ignore late confirmations of lease writes that were
   * sent before the lease was given up.
   */
  #ends = 0;
  /**
   * The monotonic times of the first and the last poll in the current series of successful polls.
   */
  #answered: { readonly since: number; readonly last: number };
  /**
   * The monotonic time since which the NATS stream has appeared to end before the newest lease
   * record that this node has seen.
   */
  #shortSince: number | undefined;
  /**
   * Resolves when the latest request to acquire or renew the lease has been answered or has timed
   * out.
   */
  #sending: Promise<unknown> | undefined;

  constructor(options: LeaderLeaseOptions) {
    this.#options = options;
    this.#process = newProcess(options.random);
    this.#deadlines = options.deadlines ?? defaultClusterTimeouts;
    const seenAt = options.clock.monotonic();
    this.#seen = { ...noClaim, holdMs: 0, sequence: 0, seenAt };
    this.#answered = { since: seenAt, last: seenAt };
  }

  get isHeld(): boolean {
    if (this.#isRecent) return true;
    this.#readBackgroundRenewal();
    return this.#isRecent;
  }

  get #isRecent(): boolean {
    if (this.#granted === undefined) return false;
    const { clock } = this.#options;
    const { monotonic, wall } = this.#granted;
    const { leaseMs } = this.#deadlines;
    // Check the wall clock too, because the monotonic clock may stop while the machine is
    // suspended.
    return clock.monotonic() - monotonic < leaseMs && clock.now() - wall < leaseMs;
  }

  /** The newest lease record that this node has seen. */
  get claim(): LeaseClaim {
    return this.#seen;
  }

  /** The time since this node first saw the newest lease record. */
  get ageMs(): number {
    return this.#options.clock.monotonic() - this.#seen.seenAt;
  }

  /**
   * The time for which the lease has been free. It is negative while another process may hold it.
   */
  get freeForMs(): number {
    const { node, seenAt, holdMs } = this.#seen;
    const age = this.#options.clock.monotonic() - seenAt;
    const isFree = node === "" || this.isOurs || this.isGivenToUs;
    return isFree ? age : age - holdMs * CLOCK_DRIFT_FACTOR;
  }

  /**
   * The time for which the lease stream has been available, so that the holder could have renewed.
   */
  get renewableForMs(): number {
    return this.#options.clock.monotonic() - this.#answered.since;
  }

  /** Whether the last holder has handed the lease to a specific node that has not taken it yet. */
  get isGiven(): boolean {
    return this.#seen.process === "" && this.#seen.node !== "";
  }

  get isGivenToUs(): boolean {
    return this.isGiven && this.#seen.node === this.#options.node;
  }

  /**
   * Polls the NATS stream for a newer lease record. Throws UNAVAILABLE if the stream does not
   * respond.
   */
  async poll(): Promise<void> {
    const { stream, clock } = this.#options;
    const known = this.#seen.sequence;
    const { lastSequence } = await stream.state();
    const last = clock.monotonic();
    const wasSilent = last - this.#answered.last > SILENCE_MS;
    this.#answered = { since: wasSilent ? last : this.#answered.since, last };
    if (lastSequence < known) return this.#endsEarly(last);
    if (lastSequence <= this.#seen.sequence && this.#shortSince === undefined) return;
    const message = await stream.get(lastSequence, "leader");
    // The lease record was purged or is not readable yet, so leave it to the next poll.
    if (message === null) return;
    const claim = decodeLeaseClaim(message.data);
    // Reset if the last seen sequence number now holds another process's lease record. That means
    // that the NATS stream has lost records and then grown to the same length again.
    const { sequence, process } = this.#seen;
    if (lastSequence === sequence && claim.process !== process) this.#reset();
    this.#shortSince = undefined;
    this.#recordClaim(lastSequence, claim);
  }

  #endsEarly(now: number): void {
    this.#shortSince ??= now;
    if (now - this.#shortSince >= LOST_MS) this.#reset();
  }

  /**
   * Gives up the lease and forgets its stream position after the NATS servers have lost stored
   * lease records. They may have lost log records too, so a leader must repeat its takeover of the
   * log.
   */
  #reset(): void {
    this.end();
    this.#process = newProcess(this.#options.random);
    this.#shortSince = undefined;
    // Restart the wait for the lease to expire, because one of the records that NATS lost may have
    // granted the lease to another node.
    this.#seen = { ...this.#seen, sequence: 0, seenAt: this.#options.clock.monotonic() };
  }

  /**
   * Takes the lease if it is free, with an epoch greater than `above`. Returns whether that
   * succeeded.
   */
  async take(above: number): Promise<boolean> {
    if (this.freeForMs < 0) return false;
    this.#hasEnded = false;
    const isTaken = await this.#write(epoch(Math.max(this.#seen.epoch, above) + 1));
    if (isTaken) this.#beat();
    return isTaken;
  }

  /**
   * Renews the lease. Returns false if the renewal is not confirmed, in which case another node may
   * hold it.
   */
  async renew(): Promise<boolean> {
    this.#readBackgroundRenewal();
    this.#beat();
    return !this.#hasEnded && this.isOurs && (await this.#write(this.#seen.epoch));
  }

  /**
   * Whether this process wrote the newest known lease record, even if the lease has since expired.
   */
  get isOurs(): boolean {
    return this.#seen.process === this.#process;
  }

  /**
   * Releases the lease at once. All work that depends on it must have stopped. If `to` is given,
   * that node can take the lease immediately and other nodes must wait. Otherwise the first claim
   * wins.
   */
  async release(to = ""): Promise<void> {
    this.end();
    // Before handing the lease over, wait for any renewal in flight. While the NATS servers are
    // storing it, they would reject the release as a conflict, and polling would not show the
    // renewal yet.
    if (to !== "") await this.#sending;
    // Retry the release, because a renewal that was in flight may be stored first, at the stream
    // position that the release expected.
    for (let tries = 0; this.isOurs && tries < RELEASE_TRIES; tries++) {
      const { epoch: last, holdMs } = this.#seen;
      const isStored = await this.#publish({ ...noClaim, node: to, epoch: last, holdMs });
      if (!isStored) await this.poll().catch(() => undefined);
    }
  }

  /**
   * Gives up the lease locally, so that the node stops serving. Other nodes wait for it to expire.
   */
  end(): void {
    this.#hasEnded = true;
    this.#ends++;
    this.#granted = undefined;
    this.#beat();
  }

  /**
   * Whether the lease may be renewed. It is false while stored lease records seem to be missing
   * from the NATS stream.
   */
  get #isRenewable(): boolean {
    return !this.#hasEnded && this.isOurs && this.#shortSince === undefined;
  }

  #now(): ClockReading {
    const { clock } = this.#options;
    return { monotonic: clock.monotonic(), wall: clock.now() };
  }

  #beat(): void {
    const { process, epoch: held, sequence } = this.#seen;
    const renewal = { process, epoch: held, sequence, sent: this.#now() };
    this.#options.standIn?.beat(this.#isRenewable ? renewal : undefined);
  }

  #readBackgroundRenewal(): void {
    const renewal = this.#isRenewable ? this.#options.standIn?.renewed() : undefined;
    if (renewal?.process !== this.#process || renewal.epoch !== this.#seen.epoch) return;
    this.#recordClaim(renewal.sequence, this.#seen);
    this.#grant(renewal.sent);
  }

  /**
   * Records that the lease was acquired or renewed. Its duration counts from when the request was
   * sent, however late the response is.
   */
  #grant(sent: ClockReading): void {
    assert(!this.#hasEnded, "A lease that has ended must be taken again");
    if (sent.monotonic >= (this.#granted?.monotonic ?? 0)) this.#granted = sent;
  }

  async #write(inEpoch: Epoch): Promise<boolean> {
    const { clock, node } = this.#options;
    const sent = this.#now();
    const claim = { node, process: this.#process, epoch: inEpoch, holdMs: this.#deadlines.leaseMs };
    const ends = this.#ends;
    const writing = this.#publish(claim).then((isStored) => {
      if (isStored && ends === this.#ends) this.#grant(sent);
      return isStored;
    });
    const sending = awaitWithTimeout(clock, this.#deadlines.timeoutMs, writing);
    this.#sending = sending.catch(() => undefined);
    const isStored = (await sending) === true;
    // If the write is not confirmed, read the stream to learn what was stored: another node's lease
    // record, or this one if only the response was lost.
    if (!isStored) await this.poll().catch(() => undefined);
    return isStored;
  }

  /** Appends a lease record to the NATS stream, and returns whether it is known to be stored. */
  async #publish(given: LeaseClaim): Promise<boolean> {
    const { stream, databaseId } = this.#options;
    const claim = { ...given, database: databaseId?.() ?? this.#seen.database };
    // Do not publish while the NATS stream appears to have lost lease records. Their sequence
    // numbers could be reused, so the expected-sequence check would no longer prove that this node
    // has seen the preceding record.
    if (this.#shortSince !== undefined) return false;
    assert(claim.epoch >= this.#seen.epoch, "The epoch of the lease must never go back");
    const sequence = this.#seen.sequence + 1;
    const outcome = await stream.publish(sequence, 0, Buffer.from(JSON.stringify(claim)));
    if (outcome.kind !== "stored") return false;
    this.#recordClaim(sequence, claim);
    if (sequence % KEPT_CLAIMS === 0) void stream.purgeBefore(sequence).catch(() => undefined);
    return true;
  }

  #recordClaim(sequence: number, claim: LeaseClaim): void {
    if (sequence <= this.#seen.sequence) return;
    this.#seen = { ...claim, sequence, seenAt: this.#options.clock.monotonic() };
  }
}

const noClaim = { node: "", process: "", epoch: epoch(0) };

function newProcess(random: Random): string {
  return Buffer.from(random.bytes(8)).toString("hex");
}
