/**
 * Estimates what is left of `max_file_store` on the fullest server of a NATS cluster, for nodes
 * that know no monitoring port. No request returns that figure, and the servers must not reach it:
 * full servers neither elect a leader nor replicate a purge, until their limit is raised.
 *
 * So the node asks for a stream with more copies than there are servers. Nothing is created, and
 * the refusal says whether a server also lacks the room for the stream's `max_bytes`.
 */
import { JetStreamApiError } from "@nats-io/jetstream";
import type { StreamAPI } from "@nats-io/jetstream";
import { isDenied } from "../log/jetstream/ensure-stream.ts";

/** No suitable peers for placement. */
const noPeersCode = 10005;
/** JetStream system temporarily unavailable. */
const electingCode = 10008;
/** The most that JetStream allows. */
const REPLICAS = 5;
const BYTES_MIN = 1024 * 1024;
/** The search ends when its bounds differ by no more than this factor. */
const PRECISION = 1.1;

export interface StorageProbe {
  readonly streams: Pick<StreamAPI, "add" | "delete">;
  /** Of the stream that is asked for. */
  readonly name: string;
  readonly subject: string;
}

/**
 * Infinity if `enoughBytes` fit. Undefined if these servers do not tell: there are five or more,
 * or a permission or a limit of the account refuses the request first. Rejects without an answer.
 */
export async function probeFreeBytes(
  probe: StorageProbe,
  enoughBytes: number,
): Promise<number | undefined> {
  // The smallest comes first, in case the stream is created.
  const hasSome = await fits(probe, BYTES_MIN);
  if (hasSome !== true) return hasSome === false ? 0 : undefined;
  const hasEnough = await fits(probe, enoughBytes);
  if (hasEnough !== false) return hasEnough ? Infinity : undefined;
  let low = BYTES_MIN;
  let high = enoughBytes;
  while (high > low * PRECISION) {
    const middle = Math.round(Math.sqrt(low * high));
    if (await fits(probe, middle)) low = middle;
    else high = middle;
  }
  return low;
}

async function fits(probe: StorageProbe, bytes: number): Promise<boolean | undefined> {
  const { streams, name, subject } = probe;
  try {
    await streams.add({ name, subjects: [subject], num_replicas: REPLICAS, max_bytes: bytes });
  } catch (error) {
    if (isDenied(error)) return undefined;
    if (!(error instanceof JetStreamApiError) || error.code === electingCode) throw error;
    return error.code === noPeersCode ? !error.message.includes("insufficient storage") : undefined;
  }
  // It does no harm if it has to stay.
  await streams.delete(name).catch(() => undefined);
  return undefined;
}
