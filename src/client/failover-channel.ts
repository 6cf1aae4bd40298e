/**
 * Manages the connection to a server that may have several addresses, such as the nodes of a
 * cluster. An address is used until it fails, and then the next address is tried:
 *
 *   used ──(connection lost, refused or timed out, or the server returns UNAVAILABLE)──▶ next
 *     ▲                                                                                   │
 *     └──────── immediately for each address, then after a growing random pause ◀─────────┘
 *
 * Calls in progress on an earlier connection continue. With one address, gRPC reconnects by itself,
 * so the client is replaced only if connecting times out.
 */
import { connectivityState, status } from "@grpc/grpc-js";
import type { Client } from "@grpc/grpc-js";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { sleep } from "../ports/sleep.ts";

/** The bounds of the connection timeout, which doubles after each round through all addresses. */
const CONNECT_MS_MIN = 2_000;
const CONNECT_MS_MAX = 16_000;
/**
 * The connection timeout with a single address, where giving up early would only fail the calls.
 */
const SINGLE_ADDRESS_CONNECT_MS = 10_000;

/** The upper bound of the random pause before the next address, once all have failed. */
const BACKOFF = { firstMs: 100, maxMs: 1_000 };

export interface FailoverChannelOptions {
  readonly addresses: readonly string[];
  /** Creates a client for an address. The client connects on first use. */
  readonly open: (address: string) => Client;
  readonly clock: Clock;
  readonly random: Random;
}

export class FailoverChannel {
  readonly #options: FailoverChannelOptions;
  /** The index of the current address. */
  #addressIndex = 0;
  #client: Client;
  /** The number of consecutive server failures. */
  #failures = 0;
  #pendingFailover: Promise<void> | undefined;
  /** The client whose connection timeout is running. */
  #connecting: Client | undefined;
  /** Whether the current client's connection attempt has timed out. */
  #isOverdue = false;
  #isClosed = false;

  constructor(options: FailoverChannelOptions) {
    this.#options = options;
    this.#client = options.open(this.address);
  }

  get addresses(): readonly string[] {
    return this.#options.addresses;
  }

  /** The address that is currently used. */
  get address(): string {
    return must(this.#options.addresses[this.#addressIndex]);
  }

  get isFailingOver(): boolean {
    return this.#pendingFailover !== undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * The current client, for inspection only. Unlike `client`, this starts no timeout and never
   * throws.
   */
  get current(): Client {
    return this.#client;
  }

  /** The client for the next call. Throws CLOSED after close(). */
  get client(): Client {
    if (this.#isClosed) throw new CronosError("CLOSED", `Connection to ${this.address} is closed`);
    this.#limitConnecting();
    return this.#client;
  }

  /**
   * Records a call's status. UNAVAILABLE triggers a failover, and a response resets the backoff.
   */
  recordStatus(client: Client, code: status): void {
    if (client !== this.#client || code === status.CANCELLED) return;
    if (code === status.UNAVAILABLE) this.failOver(client);
    else this.#failures = 0;
  }

  /** Fails over to the next address, unless `client` has already been replaced. */
  failOver(client: Client): void {
    if (client !== this.#client || this.#isClosed) return;
    this.#pendingFailover ??= this.#failOver().finally(() => (this.#pendingFailover = undefined));
  }

  /** Resolves when the failover in progress, if any, has finished. */
  async waitForFailover(): Promise<void> {
    await this.#pendingFailover;
  }

  /** Resolves with undefined once connected, or with the last error at `deadline`. */
  async ready(deadline: number): Promise<Error | undefined> {
    const { clock } = this.#options;
    for (;;) {
      const client = this.#client;
      const isOnly = this.#options.addresses.length === 1;
      const until = isOnly ? deadline : Math.min(deadline, clock.now() + this.#connectMs);
      const failure = isOnly ? await waitForReady(client, until) : await tryConnect(client, until);
      if (failure === undefined || clock.now() >= deadline || this.#isClosed) return failure;
      this.failOver(client);
      await this.#pendingFailover;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  get #connectMs(): number {
    const { length } = this.#options.addresses;
    if (length === 1) return SINGLE_ADDRESS_CONNECT_MS;
    const rounds = Math.floor(this.#failures / length);
    return backoffMs({ firstMs: CONNECT_MS_MIN, maxMs: CONNECT_MS_MAX }, rounds);
  }

  async #failOver(): Promise<void> {
    const { addresses, open, clock, random } = this.#options;
    const further = ++this.#failures - addresses.length;
    if (further >= 0) await sleep(clock, backoffMs(BACKOFF, further) * (0.5 + random.next() / 2));
    const left = this.#client;
    const isStalled = this.#isOverdue && stateOf(left) === connectivityState.CONNECTING;
    this.#isOverdue = false;
    if (this.#isClosed || (addresses.length === 1 && !isStalled)) return;
    this.#addressIndex = (this.#addressIndex + 1) % addresses.length;
    this.#client = open(this.address);
    // Calls in progress on the old client continue. Calls that await its connection fail as unsent.
    left.close();
  }

  /**
   * Starts the connection timeout. A machine that is down does not refuse connections, and the
   * kernel accepts them for a frozen server. gRPC has no handshake timeout, so calls would
   * otherwise wait forever.
   */
  #limitConnecting(): void {
    const client = this.#client;
    if (this.#connecting === client || stateOf(client) === connectivityState.READY) return;
    this.#connecting = client;
    this.#options.clock.after(this.#connectMs, () => {
      if (this.#connecting === client) this.#connecting = undefined;
      if (client !== this.#client || stateOf(client) !== connectivityState.CONNECTING) return;
      this.#isOverdue = true;
      this.failOver(client);
    });
  }
}

function stateOf(client: Client): connectivityState {
  return client.getChannel().getConnectivityState(false);
}

function waitForReady(client: Client, deadline: number): Promise<Error | undefined> {
  return new Promise((resolve) => client.waitForReady(deadline, resolve));
}

/** Waits for a connection like waitForReady(), but gives up as soon as an attempt fails. */
function tryConnect(client: Client, deadline: number): Promise<Error | undefined> {
  const channel = client.getChannel();
  return new Promise((resolve) => {
    const check = (): void => {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) resolve(undefined);
      else if (state === connectivityState.IDLE || state === connectivityState.CONNECTING) {
        channel.watchConnectivityState(state, deadline, (late) => (late ? resolve(late) : check()));
      } else resolve(new Error("Failed to connect"));
    };
    check();
  });
}
