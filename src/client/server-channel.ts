/**
 * The connection to a server that has several addresses, such as the nodes of a cluster. One is
 * used until it fails, then the next one:
 *
 *   used ──(connection lost, refused or not made in time, or the server says UNAVAILABLE)──▶ next
 *     ▲                                                                                       │
 *     └──────────── at once for each address, then after a growing random pause ◀─────────────┘
 *
 * Calls that are in progress over an earlier connection are not disturbed. With one address gRPC
 * connects again by itself, so the client is replaced only if its connection is not made in time.
 */
import { connectivityState, status } from "@grpc/grpc-js";
import type { Client } from "@grpc/grpc-js";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { sleep } from "../ports/sleep.ts";

/** How long a connection may take; twice as long after each round of all addresses. */
const CONNECT_MS_MIN = 2_000;
const CONNECT_MS_MAX = 16_000;
/** With no other server to try, giving up early would only fail the calls to a slow one. */
const CONNECT_MS_OF_ONE = 10_000;

/** The upper bound of the random pause before the next address, once all have failed. */
const BACKOFF = { firstMs: 100, maxMs: 1_000 };

export interface ServerChannelOptions {
  readonly addresses: readonly string[];
  /** A client for an address, which connects when it is used. */
  readonly open: (address: string) => Client;
  readonly clock: Clock;
  readonly random: Random;
}

export class ServerChannel {
  readonly #options: ServerChannelOptions;
  /** The number of the address that is used. */
  #at = 0;
  #client: Client;
  /** How often in a row a server failed. */
  #failures = 0;
  #moving: Promise<void> | undefined;
  /** What waits for its connection, for a limited time. */
  #connecting: Client | undefined;
  /** The time for the connection of the current client is over. */
  #isOverdue = false;
  #isClosed = false;

  constructor(options: ServerChannelOptions) {
    this.#options = options;
    this.#client = options.open(this.address);
  }

  get addresses(): readonly string[] {
    return this.#options.addresses;
  }

  /** The one that is used now. */
  get address(): string {
    return must(this.#options.addresses[this.#at]);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** As `client`, but not for a call. */
  get current(): Client {
    return this.#client;
  }

  /** For the next call. Throws CLOSED after close(). */
  get client(): Client {
    if (this.#isClosed) throw new CronosError("CLOSED", `Connection to ${this.address} is closed`);
    this.#limitConnecting();
    return this.#client;
  }

  /** A call has ended, or begun to be answered, with this status. */
  answered(client: Client, code: status): void {
    if (client !== this.#client || code === status.CANCELLED) return;
    if (code === status.UNAVAILABLE) this.leave(client);
    else this.#failures = 0;
  }

  /** The server cannot do its work: the next one is tried, if it is still this one's turn. */
  leave(client: Client): void {
    if (client !== this.#client || this.#isClosed) return;
    this.#moving ??= this.#move().finally(() => (this.#moving = undefined));
  }

  /** Resolves when a server may be tried: at once, or after a pause. */
  async moved(): Promise<void> {
    await this.#moving;
  }

  /** Resolves with nothing when there is a connection, or else at `deadline` with the reason. */
  async ready(deadline: number): Promise<Error | undefined> {
    const { clock } = this.#options;
    for (;;) {
      const client = this.#client;
      const isOnly = this.#options.addresses.length === 1;
      const until = isOnly ? deadline : Math.min(deadline, clock.now() + this.#connectMs);
      const failure = isOnly ? await isReady(client, until) : await connects(client, until);
      if (failure === undefined || clock.now() >= deadline || this.#isClosed) return failure;
      this.leave(client);
      await this.#moving;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  get #connectMs(): number {
    const { length } = this.#options.addresses;
    if (length === 1) return CONNECT_MS_OF_ONE;
    const rounds = Math.floor(this.#failures / length);
    return backoffMs({ firstMs: CONNECT_MS_MIN, maxMs: CONNECT_MS_MAX }, rounds);
  }

  async #move(): Promise<void> {
    const { addresses, open, clock, random } = this.#options;
    const further = ++this.#failures - addresses.length;
    if (further >= 0) await sleep(clock, backoffMs(BACKOFF, further) * (0.5 + random.next() / 2));
    const left = this.#client;
    const isStalled = this.#isOverdue && stateOf(left) === connectivityState.CONNECTING;
    this.#isOverdue = false;
    if (this.#isClosed || (addresses.length === 1 && !isStalled)) return;
    this.#at = (this.#at + 1) % addresses.length;
    this.#client = open(this.address);
    // Its calls in progress go on; those that wait for a connection fail, as not sent.
    left.close();
  }

  /**
   * A machine that is gone refuses nothing, and the kernel accepts connections for a frozen server.
   * gRPC has no timeout for the handshake, so without this, calls would wait for ever.
   */
  #limitConnecting(): void {
    const client = this.#client;
    if (this.#connecting === client || stateOf(client) === connectivityState.READY) return;
    this.#connecting = client;
    this.#options.clock.after(this.#connectMs, () => {
      if (this.#connecting === client) this.#connecting = undefined;
      if (client !== this.#client || stateOf(client) !== connectivityState.CONNECTING) return;
      this.#isOverdue = true;
      this.leave(client);
    });
  }
}

function stateOf(client: Client): connectivityState {
  return client.getChannel().getConnectivityState(false);
}

function isReady(client: Client, deadline: number): Promise<Error | undefined> {
  return new Promise((resolve) => client.waitForReady(deadline, resolve));
}

/** As isReady(), but an address that refuses is not waited for. */
function connects(client: Client, deadline: number): Promise<Error | undefined> {
  const channel = client.getChannel();
  return new Promise((resolve) => {
    const look = (): void => {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) resolve(undefined);
      else if (state === connectivityState.IDLE || state === connectivityState.CONNECTING) {
        channel.watchConnectivityState(state, deadline, (late) => (late ? resolve(late) : look()));
      } else resolve(new Error("Failed to connect"));
    };
    look();
  });
}
