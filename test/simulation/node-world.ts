/**
 * Manages the process, clock and requests of the node in node-program.ts. Replies from a dead
 * process are ignored, and requests without a reply are resolved by lookups after the next start.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { isCronosError } from "../../src/base/errors.ts";
import type { ErrorCode } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { CrashKind } from "../support/simulated-node.ts";
import { SimulatedNode } from "../support/simulated-node.ts";
import type { EventState } from "./node-model.ts";
import { NodeModel } from "./node-model.ts";

export const topics = ["alpha", "beta"];
export const groups = ["g1", "g2"];
export const maxAttempts = 3;
export const partitionCount = 3;
export const hourMs = 3_600_000;
/** The maximum size of a clock step. Stepping stops early if the database cannot write. */
const advanceMsMax = 60_000;
const openAttemptsMax = 20;

const settings: Partial<EngineSettings> = {
  partitionCount,
  maxRetries: maxAttempts - 1,
  ackTimeoutMs: 2000,
  retryBackoffMs: 100,
  segmentBytes: 16 * 1024,
  indexIntervalBytes: 1024,
};

/** The errors that are allowed while the disk is full, failing or powered off. */
const faultCodes: readonly ErrorCode[] = ["DISK_FULL", "READ_ONLY", "IO", "OVERLOADED", "CLOSED"];

export class NodeWorld {
  readonly node: SimulatedNode;
  readonly random: SeededRandom;
  readonly model = new NodeModel({ maxAttempts });
  /** Simulated time at which the run began, Unix ms. */
  readonly start: number;
  /** Whether a disk fault was injected that may make this process's operations fail. */
  isFaulty = false;
  #isFull = false;
  /** Called when the process ends, so that consumers drop their subscriptions and deliveries. */
  onDeath: () => void = () => {};
  readonly #trace = createHash("sha256");
  #db: Engine | undefined;
  #process = 0;
  #failure: unknown;

  constructor(seed: number, fsyncMode: EngineSettings["fsyncMode"]) {
    this.random = new SeededRandom(seed ^ 0x5eed);
    this.node = new SimulatedNode(seed, { ...settings, fsyncMode });
    this.start = this.node.clock.now();
  }

  get db(): Engine {
    assert.ok(this.#db !== undefined, "the database is open");
    return this.#db;
  }

  get now(): number {
    return this.node.clock.now();
  }

  /** The number of the current process, which is incremented whenever a process ends. */
  get process(): number {
    return this.#process;
  }

  /** A hash of everything that happened. */
  get fingerprint(): string {
    return this.#trace.copy().digest("hex").slice(0, 16);
  }

  note(text: string): void {
    this.#trace.update(`${text}\n`);
  }

  /** Limits the disk's free space to `bytes`, or removes the limit if it is undefined. */
  setFreeBytes(bytes: number | undefined): void {
    const { disk } = this.node;
    this.#isFull = bytes !== undefined;
    this.isFaulty ||= this.#isFull;
    disk.setCapacity(bytes === undefined ? Number.MAX_SAFE_INTEGER : disk.usedBytes + bytes);
  }

  /**
   * Passes an operation's result to `onAnswer`. An error must be explained by an injected fault.
   */
  ask<T>(
    answer: Promise<T>,
    onAnswer: (result: T) => void,
    on: { error?: (code: ErrorCode) => void; allowed?: readonly ErrorCode[] } = {},
  ): void {
    const process = this.#process;
    answer.then(
      (result) => {
        if (process === this.#process) this.guard(() => onAnswer(result));
      },
      (error: unknown) => {
        if (process !== this.#process) return;
        this.guard(() => {
          const code = this.checkFault(error, on.allowed);
          on.error?.(code);
        });
      },
    );
  }

  /** Returns the code of an error that is currently allowed, and rethrows any other error. */
  checkFault(error: unknown, allowed: readonly ErrorCode[] = []): ErrorCode {
    if (!isCronosError(error)) throw error;
    if (allowed.includes(error.code)) return error.code;
    const mayFail = this.isFaulty || this.node.isPoweredOff;
    if (!mayFail || !faultCodes.includes(error.code)) throw error;
    return error.code;
  }

  /** Runs assertions inside a database callback, and saves the first failure for rethrow(). */
  guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#failure ??= error;
    }
  }

  /** Throws the first failure that guard() saved. */
  rethrow(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  async advance(ms: number): Promise<void> {
    for (let left = ms; ;) {
      const step = Math.min(left, advanceMsMax);
      await this.node.clock.advance(step);
      this.model.sawWall(this.now);
      left -= step;
      if (left === 0 || this.isStuck) break;
    }
    this.note(String(this.now));
  }

  /** Whether the database keeps retrying failed writes. Simulating hours of that is wasted time. */
  get isStuck(): boolean {
    return this.node.isPoweredOff || this.#db?.notWritable() !== undefined;
  }

  async open(): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      try {
        this.#db = await this.node.open();
        break;
      } catch (error) {
        this.checkFault(error);
        assert.ok(attempt < openAttemptsMax, "the database does not open any more");
        this.setFreeBytes(undefined);
        this.node.die("kill");
      }
    }
    await this.#probe();
  }

  async restart(death: CrashKind): Promise<void> {
    this.#leave();
    this.node.die(death, this.random.below(2) === 0 ? 0 : this.random.below(5000));
    this.isFaulty = this.#isFull;
    await this.open();
  }

  /** Shuts the process down gracefully, and returns false if a disk fault prevented that. */
  async close(): Promise<boolean> {
    const { db } = this;
    this.#leave();
    const failure = await db.close().catch((error: unknown) => this.checkFault(error));
    const isWell = failure === undefined && !this.node.isPoweredOff;
    this.node.die("kill");
    this.isFaulty = this.#isFull;
    return isWell;
  }

  /** Abandons the current process, so that its later replies and deliveries are ignored. */
  #leave(): void {
    this.#process++;
    this.#db = undefined;
    this.onDeath();
    this.model.sawWall(this.now);
    this.model.processDied();
  }

  /** Looks up the events whose state is unknown. */
  async #probe(): Promise<void> {
    for (const event of this.model.events()) if (event.stored !== "unknown") event.busy = false;
    for (const event of this.model.unknown()) {
      this.model.probed(event, await this.db.events.get(event.topic, event.id));
    }
    for (const { payload, stored } of this.model.events()) this.note(`${payload} ${stored}`);
  }

  /** Returns the stored events that have no operation in progress, in random order. */
  known(topic: string): EventState[] {
    const known = [...this.model.events()].filter((event) => {
      return event.topic === topic && event.stored === true && !event.busy;
    });
    for (let left = known.length; left > 1; left--) {
      const other = this.random.below(left);
      const last = known[left - 1] as EventState;
      known[left - 1] = known[other] as EventState;
      known[other] = last;
    }
    return known;
  }

  pick<T>(choices: readonly T[]): T {
    assert.ok(choices.length > 0, "there is something to choose from");
    return choices[this.random.below(choices.length)] as T;
  }

  pickMaybe<T>(choices: readonly T[]): T | undefined {
    return choices.length === 0 ? undefined : this.pick(choices);
  }
}
