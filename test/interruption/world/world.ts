/** A simulated server of one or more processes, which lives for one run of one request. */
import { must } from "../../../src/base/assert.ts";
import type { Database } from "../../../src/engine/library/database-api.ts";
import { createLibraryDatabase } from "../../../src/jobs/with-jobs.ts";
import type { LogRecordToAppend } from "../../../src/log/log.ts";
import { SeededRandom } from "../../../src/ports/seeded-random.ts";
import type { ConnectionAcceptor } from "../../../src/protocols/open-port.ts";
import { SimulatedProcess } from "./simulated-process.ts";
import type { Machine, Protocol, ServerShape } from "./simulated-process.ts";
import { Stepper } from "./stepper.ts";
import { Wire } from "./wire.ts";
import type { Party, WireEnd } from "./wire.ts";

const RESTART_MS = 100;

/** The stored state from which a world starts. */
export interface Image {
  readonly logs: readonly (readonly LogRecordToAppend[])[];
  readonly nowMs: number;
}

export class World implements Machine {
  readonly shape: ServerShape;
  readonly stepper = new Stepper();
  readonly random: SeededRandom;
  readonly logs: LogRecordToAppend[][];
  readonly processes: SimulatedProcess[];
  /** The errors that running processes have logged. */
  readonly faults: unknown[] = [];
  readonly onKill: (() => void)[] = [];
  readonly onEnd: (() => unknown)[] = [];
  readonly #replaced: SimulatedProcess[] = [];
  readonly #wires: Wire[] = [];

  constructor(shape: ServerShape, seed: number, image?: Image) {
    this.shape = shape;
    this.random = new SeededRandom(seed);
    this.stepper.nowMs = image?.nowMs ?? 0;
    this.logs = Array.from({ length: shape.shards }, (_, shard) => [...(image?.logs[shard] ?? [])]);
    this.processes = this.logs.map((_, shard) => new SimulatedProcess(this, shard));
  }

  get meta(): SimulatedProcess {
    return must(this.processes[0]);
  }

  /** The library in the process of shard 0. It reaches the data of all shards. */
  get db(): Database {
    return createLibraryDatabase(this.meta.engine);
  }

  get image(): Image {
    return { logs: this.logs.map((log) => [...log]), nowMs: this.stepper.nowMs };
  }

  async start(): Promise<void> {
    for (const process of this.processes) await process.start();
  }

  wire(from: Party, to: number): Wire {
    const wire = new Wire(this.stepper, { from, to, port: 1_024 + this.#wires.length });
    this.#wires.push(wire);
    return wire;
  }

  async acceptorOf(shard: number, port: string): Promise<ConnectionAcceptor> {
    const acceptor = this.processes[shard]?.acceptors.get(port);
    if (acceptor !== undefined) return acceptor;
    await this.stepper.sleep(RESTART_MS / 2);
    return this.acceptorOf(shard, port);
  }

  /** A client's connection. As with a supervisor, it waits while the process restarts. */
  async connect(port: Protocol, shard = this.shape.entry): Promise<WireEnd> {
    const acceptor = await this.acceptorOf(shard, port);
    const wire = this.wire("client", shard);
    acceptor.acceptRelayed(wire.far);
    return wire.near;
  }

  cut(isAffected: (wire: Wire) => boolean): void {
    for (const wire of this.#wires.filter(isAffected)) wire.cut();
  }

  /** Resolves when the shard serves again. Records that were not synced are lost. */
  async kill(shard: number): Promise<void> {
    for (const listener of this.onKill) listener();
    await this.#replace(shard);
  }

  /** The process stops in order, and a successor continues with its log and its clients. */
  async handOver(shard: number): Promise<void> {
    const leader = must(this.processes[shard]);
    await leader.stop();
    // The last replies are still in flight.
    await this.stepper.sleep(1);
    await this.#replace(shard);
    for (const [socket, port] of leader.suspended) {
      const acceptor = await this.acceptorOf(shard, port);
      if (!socket.destroyed) acceptor.acceptRelayed(socket);
    }
  }

  async end(): Promise<void> {
    for (const { clock } of this.processes) clock.isDead = true;
    const closed = Promise.all(this.onEnd.map((close) => close()));
    this.cut(() => true);
    // A real timer keeps an HTTP server in memory until it is closed.
    if (this.shape.protocol === "http") {
      for (const process of [...this.#replaced, ...this.processes]) process.stop().catch(() => {});
    }
    await this.stepper.until(closed);
  }

  async #replace(shard: number): Promise<void> {
    const { clock, suspended } = must(this.processes[shard]);
    clock.isDead = true;
    const next = new SimulatedProcess(this, shard);
    this.#replaced.push(...this.processes.splice(shard, 1, next));
    this.cut((wire) => wire.touches(shard) && !suspended.has(wire.far));
    await this.stepper.sleep(RESTART_MS);
    await next.start();
  }
}
