/**
 * Connects the leaders of shards to each other, on whichever nodes they run. An address is a shard
 * number. Channels are streams over NATS (inter-node-multiplexer.ts), so they need no extra port
 * and share its TLS.
 *
 * A channel is bound to the epochs of both leaders, and closes when either shard has a newer epoch.
 * A leader does not read from its channels while its lease is expired. Otherwise it could report
 * that a transaction was never committed, after the next leader has committed it.
 */
import { CronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import type { Channel, ChannelReader, NetworkListener, Network } from "../ports/network.ts";
import type { Random } from "../ports/random.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { LINK_PROTOCOL_VERSION } from "./shard-link.ts";
import type { InterNodeStream } from "./inter-node-stream.ts";
import { InterNodeMultiplexer } from "./inter-node-multiplexer.ts";
import type { PeerMessaging } from "./peers.ts";
import { findShardLeader, replicaPeerName } from "./roster.ts";
import type { ReplicaRoster, ShardReplica } from "./roster.ts";

const ACCEPT_MS_MAX = 1_000;
const LEASE_POLL_MS = 20;

type Leadership = Pick<ShardReplica, "shard" | "epoch">;

export interface ShardLeaderNetworkDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: PeerMessaging;
  readonly roster: ReplicaRoster;
  readonly own: () => ShardReplica;
  /** Returns whether this process leads its shard and has a valid lease. */
  readonly holdsLease: () => boolean;
}

export class ShardLeaderNetwork implements Network {
  readonly #deps: ShardLeaderNetworkDependencies;
  readonly #streams: InterNodeMultiplexer;
  /** The open streams, each with the shard and epoch of its remote end. */
  readonly #open = new Map<InterNodeStream, Leadership>();
  #accept: ((channel: Channel) => void) | undefined;

  constructor(deps: ShardLeaderNetworkDependencies) {
    this.#deps = deps;
    const onStream = (port: string, stream: InterNodeStream): boolean =>
      this.#acceptStream(port, stream);
    this.#streams = new InterNodeMultiplexer({
      ...deps,
      node: replicaPeerName(deps.own()),
      onStream,
    });
    deps.roster.onHeartbeat(({ shard, epoch }) => {
      for (const [stream, other] of this.#open) {
        if (other.shard === shard && other.epoch < epoch) stream.destroy();
      }
    });
  }

  async listen(_address: string, accept: (channel: Channel) => void): Promise<NetworkListener> {
    this.#accept = accept;
    return { close: () => void (this.#accept === accept && (this.#accept = undefined)) };
  }

  async connect(address: string): Promise<Channel> {
    const { roster, own, holdsLease, clock } = this.#deps;
    const leader = findShardLeader(roster.replicas, Number(address));
    if (leader === undefined || !holdsLease()) throw noLeader(address);
    const port = ["link", LINK_PROTOCOL_VERSION, own().shard, own().epoch, leader.epoch].join(" ");
    const stream = this.#streams.open(replicaPeerName(leader), { port, ends: {} });
    const isTaken = await awaitWithTimeout(clock, ACCEPT_MS_MAX, stream.isAccepted);
    if (isTaken === true && !stream.destroyed) return this.#channelOf(stream, leader);
    stream.destroy();
    throw noLeader(address);
  }

  close(): void {
    this.#streams.close();
  }

  #acceptStream(port: string, stream: InterNodeStream): boolean {
    const [, version, shard = 0, epoch = 0, asked] = port.split(" ").map(Number);
    const { own, holdsLease } = this.#deps;
    const isForUs = version === LINK_PROTOCOL_VERSION && asked === own().epoch && holdsLease();
    if (this.#accept === undefined || !isForUs || this.#isReplaced({ shard, epoch })) return false;
    stream.accept();
    this.#accept(this.#channelOf(stream, { shard, epoch }));
    return true;
  }

  #isReplaced({ shard, epoch }: Leadership): boolean {
    return this.#deps.roster.epochOf(shard) > epoch;
  }

  #channelOf(stream: InterNodeStream, other: Leadership): Channel {
    this.#open.set(stream, other);
    stream.once("close", () => this.#open.delete(stream));
    return {
      get waitingBytes() {
        return stream.writableLength;
      },
      read: (reader) => this.#read(stream, reader),
      write: (bytes) => void stream.write(bytes),
      close: () => void stream.destroy(),
    };
  }

  #read(stream: InterNodeStream, reader: ChannelReader): void {
    const { clock, holdsLease } = this.#deps;
    stream.on("data", (bytes: Buffer) => {
      if (holdsLease()) return reader.data(bytes);
      stream.pause().unshift(bytes);
      clock.after(LEASE_POLL_MS, () => stream.resume());
    });
    stream.once("close", () => reader.closed());
  }
}

function noLeader(shard: string): CronosError {
  return new CronosError("UNAVAILABLE", `Shard ${shard} currently has no leader`);
}
