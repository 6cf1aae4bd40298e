/**
 * The lease of leadership: who may answer for a shard, and for how long.
 *
 * A JetStream stream of its own has it, as a row of claims of which the last one holds. A claim is
 * written under the condition that the one before it is the newest, which the servers check when
 * they apply it; so each claim has seen all others. (A row of a KV bucket has a condition on its
 * subject, which is checked before that: two nodes could pass.)
 *
 *   claims   n1, epoch 7 │ n1, epoch 7 │ n1, epoch 7 │ n2, epoch 8 │ n2, epoch 8 ...
 *                 └ renewed some times each leaseMs ┘ └ nothing new for longer than that
 *
 * No clocks are compared. A holder counts from before it sent its claim; others from when they saw
 * it, and longer. So while anybody may take the lease, nobody holds it.
 *
 * A claim says how long it holds, since nodes may have different settings. One without a
 * process gives the lease away: to the node that it names, or to whoever is first.
 */
import { assert } from "../base/assert.ts";
import type { Epoch } from "../base/ids.ts";
import { epoch } from "../base/ids.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { within } from "../ports/sleep.ts";
import type { Leadership } from "../shard/shard-options.ts";
import { defaultDeadlines } from "./deadlines.ts";
import type { Deadlines } from "./deadlines.ts";
import { claimOf } from "./lease-claim.ts";
import type { Claim, Moment, StandIn } from "./lease-claim.ts";

/** Others wait for so much longer, in parts of the time: clocks may differ in speed. */
const MORE_THAN_HELD = 1.1;
/** A look that is answered so long after the one before: the stream had no leader meanwhile. */
const SILENCE_MS = 1_000;
/** A stream that ends before a known claim for so long has lost it; else a server was behind. */
const LOST_MS = 3_000;
const GIVE_BACK_TRIES = 2;
/** Claims that are kept; only the last one matters. */
const KEPT_CLAIMS = 64;

/** A claim as it was found, in the order of `sequence`. */
interface SeenClaim extends Claim {
  readonly sequence: number;
  /** Monotonic time at which it was seen first. */
  readonly seenAt: number;
}

export interface LeaderLeaseOptions {
  /** The stream of claims. */
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly random: Random;
  readonly node: string;
  /** Of the node's rows; undefined while it is not known. */
  readonly databaseId?: (() => string | undefined) | undefined;
  readonly deadlines?: Deadlines | undefined;
  readonly standIn?: StandIn | undefined;
}

export class LeaderLease implements Leadership {
  readonly #options: LeaderLeaseOptions;
  #process: string;
  readonly #deadlines: Deadlines;
  #seen: SeenClaim;
  /** When the claim that holds was sent, by both clocks; undefined: none of ours does. */
  #granted: Moment | undefined;
  /** What rested on the lease is over: it must be taken again, not renewed. */
  #hasEnded = true;
  /** How often that was so: what was sent before counts no more. */
  #ends = 0;
  /** Since when looks are answered without a gap, and the last one; monotonic. */
  #answered: { readonly since: number; readonly last: number };
  /** Since when the stream seems to end before the newest known claim; monotonic. */
  #shortSince: number | undefined;
  /** The last claim that was sent, until its answer or its timeout. */
  #sending: Promise<unknown> | undefined;

  constructor(options: LeaderLeaseOptions) {
    this.#options = options;
    this.#process = newProcess(options.random);
    this.#deadlines = options.deadlines ?? defaultDeadlines;
    const seenAt = options.clock.monotonic();
    this.#seen = { ...noClaim, holdMs: 0, sequence: 0, seenAt };
    this.#answered = { since: seenAt, last: seenAt };
  }

  get isHeld(): boolean {
    if (this.#isRecent) return true;
    this.#hearStandIn();
    return this.#isRecent;
  }

  get #isRecent(): boolean {
    if (this.#granted === undefined) return false;
    const { clock } = this.#options;
    const { monotonic, wall } = this.#granted;
    const { leaseMs } = this.#deadlines;
    // The wall clock tells when a machine slept, over which the monotonic one may stand still.
    return clock.monotonic() - monotonic < leaseMs && clock.now() - wall < leaseMs;
  }

  /** The newest claim that is known. */
  get claim(): Claim {
    return this.#seen;
  }

  /** How long ago this node has seen the newest claim. */
  get ageMs(): number {
    return this.#options.clock.monotonic() - this.#seen.seenAt;
  }

  /** For how long the lease has been free; negative while another process may hold it. */
  get freeForMs(): number {
    const { node, seenAt, holdMs } = this.#seen;
    const age = this.#options.clock.monotonic() - seenAt;
    const isFree = node === "" || this.isOurs || this.isGivenToUs;
    return isFree ? age : age - holdMs * MORE_THAN_HELD;
  }

  /** For how long its holder could have renewed the lease, since the servers are there. */
  get renewableForMs(): number {
    return this.#options.clock.monotonic() - this.#answered.since;
  }

  /** Who held it wants the node of the claim to have it, which has not taken it yet. */
  get isGiven(): boolean {
    return this.#seen.process === "" && this.#seen.node !== "";
  }

  get isGivenToUs(): boolean {
    return this.isGiven && this.#seen.node === this.#options.node;
  }

  /** Looks whether there is a newer claim. Throws UNAVAILABLE. */
  async look(): Promise<void> {
    const { stream, clock } = this.#options;
    const known = this.#seen.sequence;
    const { lastSequence } = await stream.state();
    const last = clock.monotonic();
    const wasSilent = last - this.#answered.last > SILENCE_MS;
    this.#answered = { since: wasSilent ? last : this.#answered.since, last };
    if (lastSequence < known) return this.#endsEarly(last);
    if (lastSequence <= this.#seen.sequence && this.#shortSince === undefined) return;
    const message = await stream.get(lastSequence, "leader");
    // Purged, or not there yet: the next look tells.
    if (message === null) return;
    const claim = claimOf(message.data);
    // A stream that lost claims may have grown to the same length again.
    const { sequence, process } = this.#seen;
    if (lastSequence === sequence && claim.process !== process) this.#forget();
    this.#shortSince = undefined;
    this.#saw(lastSequence, claim);
  }

  #endsEarly(now: number): void {
    this.#shortSince ??= now;
    if (now - this.#shortSince >= LOST_MS) this.#forget();
  }

  /** The servers have lost claims, and maybe records: a leader must take the log over again. */
  #forget(): void {
    this.end();
    this.#process = newProcess(this.#options.random);
    this.#shortSince = undefined;
    // Another node may hold the lease by one of the lost claims.
    this.#seen = { ...this.#seen, sequence: 0, seenAt: this.#options.clock.monotonic() };
  }

  /** Takes the lease with an epoch above `above` if it is free; tells whether it is held now. */
  async take(above: number): Promise<boolean> {
    if (this.freeForMs < 0) return false;
    this.#hasEnded = false;
    const isTaken = await this.#write(epoch(Math.max(this.#seen.epoch, above) + 1));
    if (isTaken) this.#beat();
    return isTaken;
  }

  /** Holds it for longer. False: that is not known to have worked; somebody else may have it. */
  async renew(): Promise<boolean> {
    this.#hearStandIn();
    this.#beat();
    return !this.#hasEnded && this.isOurs && (await this.#write(this.#seen.epoch));
  }

  /** The newest claim that is known is of this process, be it over or not. */
  get isOurs(): boolean {
    return this.#seen.process === this.#process;
  }

  /**
   * Ends it at once. Everything that rests on it must have ended before. `to` can take it at once;
   * others only if it does not. Without it whoever is first has it.
   */
  async giveBack(to = ""): Promise<void> {
    this.end();
    // While the servers store a renewal, they reject other claims and do not show it yet.
    if (to !== "") await this.#sending;
    // A renewal that was on its way may come first.
    for (let tries = 0; this.isOurs && tries < GIVE_BACK_TRIES; tries++) {
      const { epoch: last, holdMs } = this.#seen;
      const isStored = await this.#publish({ ...noClaim, node: to, epoch: last, holdMs });
      if (!isStored) await this.look().catch(() => undefined);
    }
  }

  /** Nothing is answered from now on; others find out by time. */
  end(): void {
    this.#hasEnded = true;
    this.#ends++;
    this.#granted = undefined;
    this.#beat();
  }

  /** Not while the stream seems to have lost claims. */
  get #isRenewable(): boolean {
    return !this.#hasEnded && this.isOurs && this.#shortSince === undefined;
  }

  #now(): Moment {
    const { clock } = this.#options;
    return { monotonic: clock.monotonic(), wall: clock.now() };
  }

  #beat(): void {
    const { process, epoch: held, sequence } = this.#seen;
    const renewal = { process, epoch: held, sequence, sent: this.#now() };
    this.#options.standIn?.beat(this.#isRenewable ? renewal : undefined);
  }

  #hearStandIn(): void {
    const renewal = this.#isRenewable ? this.#options.standIn?.renewed() : undefined;
    if (renewal?.process !== this.#process || renewal.epoch !== this.#seen.epoch) return;
    this.#saw(renewal.sequence, this.#seen);
    this.#grant(renewal.sent);
  }

  /** Also when the answer is late: what counts is when the claim was sent. */
  #grant(sent: Moment): void {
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
    const sending = within(clock, this.#deadlines.timeoutMs, writing);
    this.#sending = sending.catch(() => undefined);
    const isStored = (await sending) === true;
    // Somebody's message is in its place, or ours, whose answer was lost.
    if (!isStored) await this.look().catch(() => undefined);
    return isStored;
  }

  /** Tells whether the claim is known to be stored. */
  async #publish(given: Claim): Promise<boolean> {
    const { stream, databaseId } = this.#options;
    const claim = { ...given, database: databaseId?.() ?? this.#seen.database };
    // The condition on the sequence would say nothing about the claim before.
    if (this.#shortSince !== undefined) return false;
    assert(claim.epoch >= this.#seen.epoch, "The epoch of the lease must never go back");
    const sequence = this.#seen.sequence + 1;
    const outcome = await stream.publish(sequence, 0, Buffer.from(JSON.stringify(claim)));
    if (outcome.kind !== "stored") return false;
    this.#saw(sequence, claim);
    if (sequence % KEPT_CLAIMS === 0) void stream.purgeBefore(sequence).catch(() => undefined);
    return true;
  }

  #saw(sequence: number, claim: Claim): void {
    if (sequence <= this.#seen.sequence) return;
    this.#seen = { ...claim, sequence, seenAt: this.#options.clock.monotonic() };
  }
}

const noClaim = { node: "", process: "", epoch: epoch(0) };

function newProcess(random: Random): string {
  return Buffer.from(random.bytes(8)).toString("hex");
}
